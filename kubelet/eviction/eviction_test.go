package eviction

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/skiff-k8s/skiff/kubelet/pods"
)

type world struct {
	pods    []*corev1.Pod
	evicted map[types.UID]pods.Eviction
	summary statsapi.Summary
}

func (w *world) Pods() []*corev1.Pod { return w.pods }
func (w *world) Evict(uid types.UID, e pods.Eviction) bool {
	w.evicted[uid] = e
	return true
}
func (w *world) Node() statsapi.NodeStats                           { return w.summary.Node }
func (w *world) Summary(context.Context) (*statsapi.Summary, error) { return &w.summary, nil }

func pod(name string, prio int32, request string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name)}, Spec: corev1.PodSpec{Priority: &prio, Containers: []corev1.Container{{Name: "c"}}}}
	if request != "" {
		p.Spec.Containers[0].Resources.Requests = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(request)}
	}
	return p
}

func TestRank(t *testing.T) {
	list := []*corev1.Pod{pod("within", 0, "100Mi"), pod("important", 10, ""), pod("over-little", 0, "10Mi"), pod("over-much", 0, "")}
	used := map[types.UID]uint64{"within": 50 << 20, "important": 500 << 20, "over-little": 20 << 20, "over-much": 60 << 20}
	var got []string
	for _, p := range rank(list, used, corev1.ResourceMemory) {
		got = append(got, p.Name)
	}
	if want := "over-much over-little important within"; strings.Join(got, " ") != want {
		t.Errorf("%v, want %s", got, want)
	}
}

func TestMemoryPressure(t *testing.T) {
	avail := uint64(50 << 20)
	w := &world{evicted: map[types.UID]pods.Eviction{}, pods: []*corev1.Pod{pod("a", 0, ""), pod("critical", 2000001000, "")}}
	w.summary.Node.Memory = &statsapi.MemoryStats{AvailableBytes: &avail}
	for _, u := range []struct {
		uid  string
		used uint64
	}{{"a", 10}, {"critical", 1 << 30}} {
		w.summary.Pods = append(w.summary.Pods, statsapi.PodStats{PodRef: statsapi.PodReference{UID: u.uid}, Memory: &statsapi.MemoryStats{WorkingSetBytes: &u.used}})
	}
	told := 0
	m := New(Config{Pods: w, Stats: w, PodDir: func(types.UID) string { return t.TempDir() }, Changed: func() { told++ }, Logger: slog.New(slog.DiscardHandler)})
	m.look(context.Background())
	e, ok := w.evicted["a"]
	if !ok || len(w.evicted) != 1 {
		t.Fatalf("evicted %v", w.evicted)
	}
	if e.Reason != "Evicted" || !strings.HasPrefix(e.Message, "The node was low on resource: memory. Threshold quantity: 100Mi, available: 50Mi. ") || e.Condition.Type != corev1.DisruptionTarget {
		t.Errorf("%+v", e)
	}
	if !m.Pressure().Memory || m.Pressure().Disk || told != 1 {
		t.Errorf("pressure %+v, told %d times", m.Pressure(), told)
	}
}
