package pods

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/kubelet/cri"
)

// holdUnsupported keeps a pod Pending if it needs something that this node cannot provide, and
// reports the cause. Failing the pod would only make its controller create the next one.
func (w *worker) holdUnsupported(pod *corev1.Pod, rt *cri.Pod) bool {
	err := cmp.Or(unsupportedPod(&pod.Spec), w.m.supportsGroupsPolicy(pod))
	if err == nil {
		return false
	}
	for i := range pod.Spec.Containers {
		w.waiting[pod.Spec.Containers[i].Name] = waitReason{"CreateContainerConfigError", err.Error()}
	}
	w.m.podEvent(pod, corev1.EventTypeWarning, "Unsupported", err.Error())
	w.publish(pod, w.makeStatus(pod, rt, false), false)
	w.again(time.Now().Add(5 * time.Minute)) // events expire
	return true
}

func notSupported(field, feature string) error {
	return fmt.Errorf("%s: this kubelet does not support %s; remove the field to run the pod", field, feature)
}

// unsupportedPod names the first field that the kubelet does not implement. The API server drops
// alpha fields, but static pods bypass it. Package volumes rejects unsupported volume sources.
func unsupportedPod(spec *corev1.PodSpec) error {
	if len(spec.ResourceClaims) > 0 {
		return notSupported("spec.resourceClaims", "dynamic resource allocation")
	}
	for i := range spec.Volumes {
		if err := unsupportedVolume(&spec.Volumes[i]); err != nil {
			return fmt.Errorf("volume %q: %w", spec.Volumes[i].Name, err)
		}
	}
	for _, list := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
		for i := range list {
			if err := unsupportedContainer(&list[i]); err != nil {
				return fmt.Errorf("container %q: %w", list[i].Name, err)
			}
		}
	}
	return nil
}

func unsupportedVolume(v *corev1.Volume) error {
	owned := false
	switch {
	case v.EmptyDir != nil && v.EmptyDir.Mode != nil:
		return notSupported("emptyDir.mode", "setting the mode of an emptyDir")
	case v.Secret != nil:
		owned = v.Secret.DefaultUser != nil || slices.ContainsFunc(v.Secret.Items, keyHasOwner)
	case v.ConfigMap != nil:
		owned = v.ConfigMap.DefaultUser != nil || slices.ContainsFunc(v.ConfigMap.Items, keyHasOwner)
	case v.DownwardAPI != nil:
		owned = v.DownwardAPI.DefaultUser != nil || slices.ContainsFunc(v.DownwardAPI.Items, fileHasOwner)
	case v.Projected != nil:
		owned = v.Projected.DefaultUser != nil || slices.ContainsFunc(v.Projected.Sources, projectionHasOwner)
	}
	if owned {
		return notSupported("user or defaultUser", "setting the owner of projected files")
	}
	return nil
}

func keyHasOwner(k corev1.KeyToPath) bool { return k.User != nil }

func fileHasOwner(f corev1.DownwardAPIVolumeFile) bool { return f.User != nil }

func projectionHasOwner(p corev1.VolumeProjection) bool {
	return p.Secret != nil && slices.ContainsFunc(p.Secret.Items, keyHasOwner) ||
		p.ConfigMap != nil && slices.ContainsFunc(p.ConfigMap.Items, keyHasOwner) ||
		p.DownwardAPI != nil && slices.ContainsFunc(p.DownwardAPI.Items, fileHasOwner) ||
		p.ServiceAccountToken != nil && p.ServiceAccountToken.User != nil ||
		p.ClusterTrustBundle != nil && p.ClusterTrustBundle.User != nil ||
		p.PodCertificate != nil && p.PodCertificate.User != nil
}

func unsupportedContainer(c *corev1.Container) error {
	switch {
	case len(c.Resources.Claims) > 0:
		return notSupported("resources.claims", "dynamic resource allocation")
	case len(c.VolumeDevices) > 0:
		return notSupported("volumeDevices", "raw block volumes")
	case slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return len(m.BindMountOptions) > 0 }):
		return notSupported("volumeMounts.bindMountOptions", "bind mount options")
	}
	var requests []*corev1.HTTPGetAction
	for _, p := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
		if p == nil {
			continue
		}
		if p.GRPC != nil && ptr.Deref(p.GRPC.Mode, "") == corev1.GRPCProbeModeTLS {
			return notSupported("grpc.mode", "gRPC probes over TLS")
		}
		requests = append(requests, p.HTTPGet)
	}
	if l := c.Lifecycle; l != nil {
		for _, h := range []*corev1.LifecycleHandler{l.PostStart, l.PreStop} {
			if h != nil {
				requests = append(requests, h.HTTPGet)
			}
		}
	}
	for _, r := range requests {
		if r != nil && ptr.Deref(r.Protocol, "") == corev1.HTTPProtocolHTTP2 {
			return notSupported("httpGet.protocol", "probes and hooks over HTTP/2")
		}
	}
	return nil
}

// supportsGroupsPolicy fails if the runtime would ignore the Strict policy and add the groups
// from the image's /etc/group.
func (m *Manager) supportsGroupsPolicy(pod *corev1.Pod) error {
	sc := pod.Spec.SecurityContext
	strict := sc != nil && ptr.Deref(sc.SupplementalGroupsPolicy, "") == corev1.SupplementalGroupsPolicyStrict
	if !strict || m.cfg.Runtime == nil || m.cfg.Runtime().Features.GetSupplementalGroupsPolicy() {
		return nil
	}
	return errors.New("spec.securityContext.supplementalGroupsPolicy: the container runtime does not support Strict; upgrade it or use Merge")
}
