// Package eviction ends pods before the node runs out of memory, disk or process
// ids, and pods that outgrow their own limits of local storage.
//
// What to evict is decided purely (rank, overLimit); pods end through the pod
// manager.
package eviction

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/skiff-k8s/skiff/api/podfit"
	"github.com/skiff-k8s/skiff/internal/panics"
	"github.com/skiff-k8s/skiff/kubelet/node"
	"github.com/skiff-k8s/skiff/kubelet/pods"
)

// Hard thresholds, as upstream's defaults.
const (
	every           = 10 * time.Second
	minMemory       = 100 << 20
	minDiskPercent  = 10
	minInodePercent = 5
	// pressure is reported for that long after it was seen last.
	calm = 5 * time.Minute
)

// component labels the panics of this package.
const component = "kubelet-eviction"

// Pods is what the manager needs of the pod manager.
type Pods interface {
	Pods() []*corev1.Pod
	Evict(uid types.UID, e pods.Eviction) bool
}

// Stats tells what is used: by the node, which costs little, and by all pods.
type Stats interface {
	Node() statsapi.NodeStats
	Summary(ctx context.Context) (*statsapi.Summary, error)
}

// Config of a Manager.
type Config struct {
	Pods   Pods
	Stats  Stats
	PodDir func(types.UID) string
	// FreeImages makes room before pods have to go.
	FreeImages func(context.Context) error
	// Changed is called when the pressure changed.
	Changed  func()
	Recorder record.EventRecorder
	Node     *corev1.ObjectReference
	Logger   *slog.Logger

	// PodLogsDir and WritableLayers (by running container) count towards storage limits if set.
	PodLogsDir     string
	WritableLayers func(context.Context, types.UID) (map[string]uint64, error)
	// ImageFs measures the image file system, for the imagefs signals.
	ImageFs func(context.Context) (*statsapi.FsStats, error)
	// Hard thresholds; nil: the defaults.
	Hard Thresholds
	// TransitionPeriod is how long pressure is reported after it was last seen; 0: 5 minutes.
	TransitionPeriod time.Duration
}

// Manager watches the node's resources.
type Manager struct {
	cfg Config

	mu   sync.Mutex
	seen map[corev1.NodeConditionType]time.Time
	// current are the signals of the latest observation.
	current []signal
}

// New makes a manager; Run runs it.
func New(cfg Config) *Manager {
	if cfg.Hard == nil {
		cfg.Hard = defaultThresholds()
	}
	cfg.TransitionPeriod = cmp.Or(cfg.TransitionPeriod, calm)
	return &Manager{cfg: cfg, seen: map[corev1.NodeConditionType]time.Time{}}
}

// Pressure is what the node's conditions tell.
func (m *Manager) Pressure() node.Pressure {
	m.mu.Lock()
	defer m.mu.Unlock()
	recent := func(t corev1.NodeConditionType) bool {
		at, ok := m.seen[t]
		return ok && time.Since(at) < m.cfg.TransitionPeriod || still(m.current, signal{condition: t})
	}
	return node.Pressure{Memory: recent(corev1.NodeMemoryPressure), Disk: recent(corev1.NodeDiskPressure), PID: recent(corev1.NodePIDPressure)}
}

// Run looks every 10 s until the context ends.
func (m *Manager) Run(ctx context.Context) {
	// Separate loops, so that measuring a huge volume cannot delay the response to node pressure.
	var wg sync.WaitGroup
	for _, check := range []func(context.Context){m.look, m.enforceLimits} {
		wg.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-time.After(every):
					_ = panics.Call(m.cfg.Logger, component, func() error { check(ctx); return nil })
				}
			}
		})
	}
	wg.Wait()
}

// Resume continues from the pressure conditions that the previous kubelet reported, so that a
// restart does not clear them.
func (m *Manager) Resume(n *corev1.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range n.Status.Conditions {
		if c.Status == corev1.ConditionTrue && c.LastHeartbeatTime.After(m.seen[c.Type]) {
			m.seen[c.Type] = c.LastHeartbeatTime.Time
			m.current = append(m.current, signal{condition: c.Type}) // until the first observation
		}
	}
}

// observe returns the signals that are below their thresholds now, and records them.
func (m *Manager) observe(ctx context.Context) []signal {
	var imageFs *statsapi.FsStats
	if m.cfg.ImageFs != nil && m.cfg.Hard.watchImageFs() {
		var err error
		if imageFs, err = m.cfg.ImageFs(ctx); err != nil && ctx.Err() == nil {
			m.cfg.Logger.Warn("read stats for eviction", "error", err)
		}
	}
	signals := m.cfg.Hard.crossed(m.cfg.Stats.Node(), imageFs, pidUse())
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current = signals
	for _, sig := range signals {
		m.seen[sig.condition] = time.Now()
	}
	return signals
}

func (m *Manager) look(ctx context.Context) {
	active := m.active()
	before := m.Pressure()
	signals := m.observe(ctx)
	if m.Pressure() != before && m.cfg.Changed != nil {
		m.cfg.Changed()
	}
	if len(signals) == 0 {
		return
	}
	sig := signals[0]
	m.cfg.Logger.Warn("the node is low on a resource", "resource", sig.resource, "available", sig.available.String(), "threshold", sig.threshold.String())
	if m.cfg.Recorder != nil {
		m.cfg.Recorder.Event(m.cfg.Node, corev1.EventTypeWarning, "EvictionThresholdMet", fmt.Sprintf("Attempting to reclaim %s", sig.resource))
	}
	if sig.condition == corev1.NodeDiskPressure && m.cfg.FreeImages != nil {
		if err := m.cfg.FreeImages(ctx); err != nil {
			m.cfg.Logger.Warn("free images", "error", err)
		}
		if !still(m.observe(ctx), sig) {
			return
		}
	}
	s, err := m.cfg.Stats.Summary(ctx)
	if err != nil {
		m.cfg.Logger.Warn("read stats for eviction", "error", err)
		return
	}
	used := usage(s, sig.resource)
	if sig.resource == corev1.ResourceEphemeralStorage {
		for _, p := range active {
			used[p.UID] += m.measureFiles(p).total
		}
	}
	for _, p := range rank(active, used, sig.resource) {
		if critical(p) {
			continue
		}
		msg := fmt.Sprintf("The node was low on resource: %s. Threshold quantity: %s, available: %s. ", sig.resource, sig.threshold.String(), sig.available.String())
		for _, c := range p.Spec.Containers {
			req := c.Resources.Requests[sig.resource]
			msg += fmt.Sprintf("Container %s was using %s, request is %s, has larger consumption of %s. ", c.Name, resource.NewQuantity(int64(used[p.UID]), resource.BinarySI).String(), req.String(), sig.resource)
		}
		disruption := &corev1.PodCondition{
			Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue, Reason: corev1.PodReasonTerminationByKubelet, Message: msg,
			ObservedGeneration: p.Generation, LastTransitionTime: metav1.NewTime(time.Now().Truncate(time.Second)),
		}
		if m.evict(p, msg, 0, disruption) {
			return // one at a time: see what it brings
		}
	}
}

// active are the pods that can be evicted.
func (m *Manager) active() []*corev1.Pod {
	var out []*corev1.Pod
	for _, p := range m.cfg.Pods.Pods() {
		if p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed {
			out = append(out, p)
		}
	}
	return out
}

func (m *Manager) evict(p *corev1.Pod, msg string, grace int64, condition *corev1.PodCondition) bool {
	if m.cfg.Recorder != nil {
		m.cfg.Recorder.Event(&corev1.ObjectReference{Kind: "Pod", APIVersion: "v1", Namespace: p.Namespace, Name: p.Name, UID: p.UID}, corev1.EventTypeWarning, "Evicted", msg)
	}
	m.cfg.Logger.Warn("evicting pod", "pod", p.Namespace+"/"+p.Name, "message", msg)
	return m.cfg.Pods.Evict(p.UID, pods.Eviction{Reason: "Evicted", Message: msg, Grace: &grace, Reclaim: true, Condition: condition})
}

func critical(p *corev1.Pod) bool {
	if s := p.Annotations["kubernetes.io/config.source"]; s != "" && s != "api" {
		return true
	}
	return p.Spec.Priority != nil && *p.Spec.Priority >= 2000000000
}

// signal is a resource that runs out.
type signal struct {
	condition            corev1.NodeConditionType
	resource             corev1.ResourceName
	available, threshold resource.Quantity
}

func still(list []signal, s signal) bool {
	for _, x := range list {
		if x.condition == s.condition {
			return true
		}
	}
	return false
}

// pidUse is how many tasks there are and how many there can be.
func pidUse() [2]uint64 {
	raw, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return [2]uint64{}
	}
	f := strings.Fields(string(raw))
	if len(f) < 4 {
		return [2]uint64{}
	}
	_, total, _ := strings.Cut(f[3], "/")
	n, _ := strconv.ParseUint(total, 10, 64)
	raw, err = os.ReadFile("/proc/sys/kernel/pid_max")
	if err != nil {
		return [2]uint64{}
	}
	most, _ := strconv.ParseUint(strings.TrimSpace(string(raw)), 10, 64)
	return [2]uint64{n, most}
}

func usage(s *statsapi.Summary, res corev1.ResourceName) map[types.UID]uint64 {
	out := map[types.UID]uint64{}
	for i := range s.Pods {
		p := &s.Pods[i]
		uid := types.UID(p.PodRef.UID)
		switch res {
		case corev1.ResourceMemory:
			if p.Memory != nil && p.Memory.WorkingSetBytes != nil {
				out[uid] = *p.Memory.WorkingSetBytes
			}
		case corev1.ResourceEphemeralStorage:
			for _, c := range p.Containers {
				if c.Rootfs != nil && c.Rootfs.UsedBytes != nil {
					out[uid] += *c.Rootfs.UsedBytes
				}
			}
		}
	}
	return out
}

// rank orders pods by who goes first: those above their requests, then lower
// priority, then the most above the request.
func rank(list []*corev1.Pod, used map[types.UID]uint64, res corev1.ResourceName) []*corev1.Pod {
	over := func(p *corev1.Pod) int64 {
		req := podfit.Requests(p)[res]
		return int64(used[p.UID]) - req.Value()
	}
	prio := func(p *corev1.Pod) int32 {
		if p.Spec.Priority == nil {
			return 0
		}
		return *p.Spec.Priority
	}
	out := append([]*corev1.Pod(nil), list...)
	sort.SliceStable(out, func(i, j int) bool {
		a, b := out[i], out[j]
		if x, y := over(a) > 0, over(b) > 0; x != y {
			return x
		}
		if prio(a) != prio(b) {
			return prio(a) < prio(b)
		}
		return over(a) > over(b)
	})
	return out
}
