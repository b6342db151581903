package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/storage/ephemeral"
	storagehelpers "k8s.io/component-helpers/storage/volume"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// bindOptions are the mount options that the runtime can apply to a bind mount.
var bindOptions = []string{"noexec", "nosuid", "nodev", "noatime", "nodiratime", "relatime", "strictatime"}

// persistent resolves a persistentVolumeClaim or ephemeral volume to a path of this node.
func (m *Manager) persistent(ctx context.Context, pod *corev1.Pod, v *corev1.Volume) (*state, error) {
	pv, err := m.boundVolume(ctx, pod, v)
	if err != nil {
		return nil, err
	}
	st, err := m.locate(ctx, pod, pv)
	if err != nil {
		return nil, fmt.Errorf("persistent volume %s: %w", pv.Name, err)
	}
	st.readOnly = st.readOnly || v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ReadOnly
	st.immutable = st.readOnly && pv.Spec.Local != nil
	shared, err := m.use(pod.UID, pv)
	if err != nil {
		return nil, err
	}
	// As upstream, ownership changes only on the first writable mount of a local volume.
	first := !shared && pod.Status.Phase != corev1.PodRunning
	if sc := pod.Spec.SecurityContext; sc != nil && sc.FSGroup != nil && pv.Spec.Local != nil && !st.readOnly && first {
		if err := setGroup(st.path, *sc.FSGroup, false, sc.FSGroupChangePolicy); err != nil {
			return nil, err
		}
	}
	return st, nil
}

// boundVolume returns the PersistentVolume behind v, if the pod is entitled to it.
func (m *Manager) boundVolume(ctx context.Context, pod *corev1.Pod, v *corev1.Volume) (*corev1.PersistentVolume, error) {
	if m.cfg.Client == nil {
		return nil, errors.New("a standalone kubelet cannot use persistent volume claims")
	}
	claim := ephemeral.VolumeClaimName(pod, v)
	if v.PersistentVolumeClaim != nil {
		claim = v.PersistentVolumeClaim.ClaimName
	}
	pvc, err := m.cfg.Client.CoreV1().PersistentVolumeClaims(pod.Namespace).Get(ctx, claim, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read claim %s: %w", claim, err)
	}
	if v.Ephemeral != nil {
		if err := ephemeral.VolumeIsForPod(pod, pvc); err != nil {
			return nil, err
		}
	}
	// A running pod gets here again after a kubelet restart, and keeps its claim.
	if pvc.DeletionTimestamp != nil && pod.Status.Phase != corev1.PodRunning {
		return nil, fmt.Errorf("PVC %s/%s is being deleted", pod.Namespace, claim)
	}
	if pvc.Status.Phase != corev1.ClaimBound || pvc.Spec.VolumeName == "" {
		return nil, fmt.Errorf("PVC %s/%s has not been bound to a volume yet", pod.Namespace, claim)
	}
	pv, err := m.cfg.Client.CoreV1().PersistentVolumes().Get(ctx, pvc.Spec.VolumeName, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read persistent volume %s: %w", pvc.Spec.VolumeName, err)
	}
	if r := pv.Spec.ClaimRef; r == nil || r.UID != pvc.UID {
		return nil, fmt.Errorf("persistent volume %s is not bound to claim %s", pv.Name, claim)
	}
	return pv, nil
}

// locate checks that this node can provide the volume as specified, and returns how to mount it.
func (m *Manager) locate(ctx context.Context, pod *corev1.Pod, pv *corev1.PersistentVolume) (*state, error) {
	if pv.Spec.HostPath == nil && pv.Spec.Local == nil {
		return nil, fmt.Errorf("volume type %s is not supported by this kubelet: use hostPath or local", sourceName(pv.Spec.PersistentVolumeSource))
	}
	if mode := pv.Spec.VolumeMode; mode != nil && *mode != corev1.PersistentVolumeFilesystem {
		return nil, fmt.Errorf("volumeMode %s is not supported by this kubelet: use Filesystem", *mode)
	}
	// A pod that sets nodeName has not been checked by the scheduler.
	if pv.Spec.NodeAffinity != nil && pod.Status.Phase != corev1.PodRunning {
		node, err := m.cfg.Client.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
		if err == nil {
			err = storagehelpers.CheckNodeAffinity(pv, node.Labels)
		}
		if err != nil {
			return nil, fmt.Errorf("nodeAffinity check failed on node %s: %w", pod.Spec.NodeName, err)
		}
	}
	st := &state{group: annotatedGroup(pv)}
	if err := m.applyMountOptions(ctx, st, pv, pod.Status.Phase == corev1.PodRunning); err != nil {
		return nil, err
	}
	if source := pv.Spec.HostPath; source != nil {
		st.path = source.Path
		return st, checkHostPath(source.Path, source.Type)
	}
	st.path = pv.Spec.Local.Path
	info, err := os.Stat(st.path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() && pod.Status.Phase != corev1.PodRunning {
		return nil, fmt.Errorf("local.path %s is not a directory, and formatting a device (local.fsType) is not supported: mount it on the node and specify the mount point", st.path)
	}
	return st, nil
}

// applyMountOptions rejects options that cannot be applied, unless the pod is running already. It
// then started before they were set or checked, and an error would stop its containers' restarts.
func (m *Manager) applyMountOptions(ctx context.Context, st *state, pv *corev1.PersistentVolume, running bool) error {
	reject := func(err error) error {
		if !running {
			return err
		}
		cmp.Or(m.cfg.Logger, slog.Default()).Warn("ignoring mount options for a running pod; new pods cannot use this volume", "volume", pv.Name, "error", err)
		return nil
	}
	options, annotated := pv.Annotations[corev1.MountOptionAnnotation]
	if !annotated {
		options = strings.Join(pv.Spec.MountOptions, ",")
	}
	for option := range strings.SplitSeq(options, ",") {
		switch option = strings.TrimSpace(option); option {
		case "", "defaults", "bind", "rw":
		case "ro":
			st.readOnly = true
		default:
			if !slices.Contains(bindOptions, option) {
				if err := reject(fmt.Errorf("mountOptions: %q does not apply to a directory (supported: ro, rw, %s)", option, strings.Join(bindOptions, ", "))); err != nil {
					return err
				}
			} else if !slices.Contains(st.options, option) {
				st.options = append(st.options, option)
			}
		}
	}
	if len(st.options) == 0 {
		return nil
	}
	if m.cfg.Runtime != nil {
		status, err := m.cfg.Runtime.Status(ctx, &runtimeapi.StatusRequest{})
		if err != nil {
			return fmt.Errorf("mountOptions: read the container runtime's features: %w", err)
		}
		if status.GetFeatures().GetMountOptions() {
			return nil
		}
	}
	err := fmt.Errorf("mountOptions: the container runtime does not support %s", strings.Join(st.options, ", "))
	st.options = nil
	return reject(err)
}

// use records that a pod uses a volume and reports whether another pod on this node does too.
func (m *Manager) use(pod types.UID, pv *corev1.PersistentVolume) (shared bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	users := m.users[pv.Name].Clone().Insert(pod)
	shared = users.Len() > 1
	if shared && slices.Contains(pv.Spec.AccessModes, corev1.ReadWriteOncePod) {
		return true, errors.New("volume uses the ReadWriteOncePod access mode and is already in use by another pod")
	}
	m.users[pv.Name] = users
	return shared, nil
}

func (m *Manager) releaseClaims(pod types.UID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.users, func(_ string, users sets.Set[types.UID]) bool { return users.Delete(pod).Len() == 0 })
}
