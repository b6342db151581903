package scheduler

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/scheduler/framework"
	"github.com/skiff-k8s/skiff/scheduler/snapshot"
)

// faulty panics at one extension point for the pod or node named "bad".
type faulty struct {
	point    string
	repaired atomic.Bool
}

func (f *faulty) visit(point, name string) *framework.Status {
	if point == f.point && name == "bad" && !f.repaired.Load() {
		panic("bad object")
	}
	return nil
}

func (*faulty) Name() string { return "Faulty" }

func (f *faulty) PreEnqueue(p *corev1.Pod) *framework.Status { return f.visit("preEnqueue", p.Name) }

func (f *faulty) PreFilter(c *framework.Cycle) *framework.Status {
	return f.visit("preFilter", c.Pod.Name)
}

func (f *faulty) Filter(c *framework.Cycle, n *snapshot.Node) *framework.Status {
	c.Snap.Place(c.Pod, n) // a panic leaves this behind
	st := cmp.Or(f.visit("filter", c.Pod.Name), f.visit("node", n.Name()))
	c.Snap.Displace(c.Pod, n)
	return st
}

func (f *faulty) Reserve(c *framework.Cycle, _ *snapshot.Node) *framework.Status {
	return f.visit("reserve", c.Pod.Name)
}

func (*faulty) Unreserve(*framework.Cycle, string) { panic("bad cleanup") }

func (f *faulty) Permit(c *framework.Cycle, _ string) (time.Duration, *framework.Status) {
	return 0, f.visit("permit", c.Pod.Name)
}

func (f *faulty) PreBind(_ context.Context, c *framework.Cycle, _ string) error {
	f.visit("preBind", c.Pod.Name)
	return nil
}

func TestPanicStaysWithItsPod(t *testing.T) {
	for _, point := range []string{"preEnqueue", "preFilter", "filter", "reserve", "permit", "preBind"} {
		t.Run(point, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				plugin := &faulty{point: point}
				e := start(t, Config{Profiles: []Profile{{Extra: []framework.Plugin{plugin}}}}, testNode("n"))
				if got := message(e.add(testPod("bad", "4", ""))); !strings.Contains(got, "SchedulerError: panic") {
					t.Errorf("condition: %s", got)
				}
				if p := e.add(testPod("good", "4", "")); p.Spec.NodeName != "n" {
					t.Errorf("the other pod is pending: %s", message(p))
				}
				e.remove("good")
				plugin.repaired.Store(true)
				time.Sleep(time.Minute)
				if p := e.pod("bad"); p.Spec.NodeName != "n" {
					t.Errorf("the pod was not retried: %s", message(p))
				}
			})
		})
	}
}

func TestPanicStaysWithItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, Config{Profiles: []Profile{{Extra: []framework.Plugin{&faulty{point: "node"}}}}}, testNode("bad"), testNode("good"))
		if p := e.add(testPod("p", "1", "")); p.Spec.NodeName != "good" {
			t.Errorf("node %q: %s", p.Spec.NodeName, message(p))
		}
	})
}

func TestHugeRequestsDoNotWrapAround(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, Config{}, testNode("n"))
		for _, cpu := range []string{"9223372036854775807", "1e100"} {
			if e.add(testPod(cpu, cpu, "")).Spec.NodeName != "" {
				t.Errorf("scheduled a pod with %s CPUs", cpu)
			}
		}
		assigned := func(p *corev1.Pod) { p.Spec.NodeName = "n" }
		e.add(testPod("small", "", "4Gi", assigned))
		huge := []string{"a", "b", "c", "d"}
		for _, name := range huge {
			e.add(testPod(name, "", "4Ei", assigned))
		}
		if e.add(testPod("fits", "", "4Gi")).Spec.NodeName != "" {
			t.Error("scheduled a pod on a full node")
		}
		for _, name := range huge {
			e.remove(name)
		}
		if e.pod("fits").Spec.NodeName != "n" || e.add(testPod("extra", "", "1Mi")).Spec.NodeName != "" {
			t.Error("the node's requests are wrong after the huge pods were deleted")
		}
	})
}

func TestFailedPreemptionBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, Config{}, testNode("n"), testPod("victim", "4", "", func(p *corev1.Pod) { p.Spec.NodeName = "n" }))
		var tries atomic.Int32
		e.client.PrependReactor("delete", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			return tries.Add(1) < 20, nil, errors.New("denied by a webhook")
		})
		e.add(testPod("urgent", "4", "", func(p *corev1.Pod) { p.Spec.Priority = ptr.To[int32](10) }))
		time.Sleep(5 * time.Second)
		if n := tries.Load(); n < 2 || n > 10 {
			t.Errorf("%d attempts in 5 s of virtual time", n)
		}
	})
}
