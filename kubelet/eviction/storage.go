package eviction

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/skiff-k8s/skiff/api/podfit"
	"github.com/skiff-k8s/skiff/internal/fstree"
	"github.com/skiff-k8s/skiff/internal/panics"
	"github.com/skiff-k8s/skiff/internal/saturate"
	"github.com/skiff-k8s/skiff/kubelet/criconfig"
)

// measureTimeout limits the wait for the runtime's figures of one pod.
const measureTimeout = 30 * time.Second

// storageUse is a pod's local ephemeral storage in bytes.
type storageUse struct {
	emptyDirs  map[string]uint64 // disk-backed volumes; tmpfs enforces the size of the others
	containers map[string]uint64 // writable layer and logs of running containers
	total      uint64
}

// enforceLimits evicts the pods that exceed their own storage limits. As upstream, critical pods
// are exempt, and the eviction is not marked as a disruption: the pod caused it.
func (m *Manager) enforceLimits(ctx context.Context) {
	for _, p := range m.active() {
		if ctx.Err() != nil {
			return
		}
		_ = panics.Call(m.cfg.Logger, component, func() error {
			if !critical(p) && limitsDisk(p) {
				if msg := overLimit(p, m.measure(ctx, p)); msg != "" {
					m.evict(p, msg, 1, nil)
				}
			}
			return nil
		})
	}
}

func limitsDisk(p *corev1.Pod) bool {
	_, limited := podfit.Limits(p)[corev1.ResourceEphemeralStorage]
	return limited || slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool {
		return v.EmptyDir != nil && v.EmptyDir.Medium == corev1.StorageMediumDefault && v.EmptyDir.SizeLimit != nil
	})
}

// overLimit returns upstream's message for the first limit that a pod exceeds, or "".
func overLimit(p *corev1.Pod, use storageUse) string {
	exceeds := func(used uint64, limit *resource.Quantity) bool {
		return limit.Sign() > 0 && used > uint64(saturate.Quantity(*limit, 0))
	}
	for _, v := range p.Spec.Volumes {
		if v.EmptyDir == nil || v.EmptyDir.SizeLimit == nil {
			continue
		}
		// A copy, because printing modifies a quantity and the pod is shared.
		if limit := v.EmptyDir.SizeLimit.DeepCopy(); exceeds(use.emptyDirs[v.Name], &limit) {
			return fmt.Sprintf("Usage of EmptyDir volume %q exceeds the limit %q. ", v.Name, &limit)
		}
	}
	if limit := podfit.Limits(p)[corev1.ResourceEphemeralStorage]; exceeds(use.total, &limit) {
		return fmt.Sprintf("Pod ephemeral local storage usage exceeds the total limit of containers %s. ", &limit)
	}
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		if limit := c.Resources.Limits.StorageEphemeral(); exceeds(use.containers[c.Name], limit) {
			return fmt.Sprintf("Container %s exceeded its local ephemeral storage limit %q. ", c.Name, limit)
		}
	}
	return ""
}

// measure returns all that a pod stores on the node. What cannot be read is logged and left out.
func (m *Manager) measure(ctx context.Context, p *corev1.Pod) storageUse {
	use := m.measureFiles(p)
	if m.cfg.WritableLayers == nil {
		return use
	}
	limited, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	layers, err := m.cfg.WritableLayers(limited, p.UID)
	if err != nil && ctx.Err() == nil {
		m.cfg.Logger.Warn("measure writable layers", "pod", p.Namespace+"/"+p.Name, "error", err)
	}
	for name, size := range layers {
		use.containers[name] = size + m.logSize(p, name)
		use.total += size
	}
	return use
}

// measureFiles covers the kubelet's own directories: emptyDir volumes, logs, and the hosts and
// termination message files, to which containers can write too.
func (m *Manager) measureFiles(p *corev1.Pod) storageUse {
	dir := m.cfg.PodDir(p.UID)
	use := storageUse{emptyDirs: map[string]uint64{}, containers: map[string]uint64{}}
	use.total = m.logSize(p, "") + m.treeSize(filepath.Join(dir, "containers"))
	var hosts unix.Stat_t
	if unix.Lstat(filepath.Join(dir, "etc-hosts"), &hosts) == nil {
		use.total += uint64(hosts.Blocks) * 512
	}
	for _, v := range p.Spec.Volumes {
		if v.EmptyDir != nil && v.EmptyDir.Medium == corev1.StorageMediumDefault {
			use.emptyDirs[v.Name] = m.treeSize(filepath.Join(dir, "volumes", "kubernetes.io~empty-dir", v.Name))
			use.total += use.emptyDirs[v.Name]
		}
	}
	return use
}

// logSize measures the logs of one container, or of all if container is empty.
func (m *Manager) logSize(p *corev1.Pod, container string) uint64 {
	if m.cfg.PodLogsDir == "" {
		return 0
	}
	return m.treeSize(filepath.Join(criconfig.PodLogDir(m.cfg.PodLogsDir, p.Namespace, p.Name, p.UID), container))
}

func (m *Manager) treeSize(dir string) uint64 {
	size, _, err := fstree.Usage(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.cfg.Logger.Warn("measure disk usage", "path", dir, "error", err)
	}
	return size
}
