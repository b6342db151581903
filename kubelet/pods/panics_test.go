package pods

import (
	"errors"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// faultyRecorder panics on one event reason of the pod "bad" while failing is set.
type faultyRecorder struct {
	record.EventRecorder
	reason  string
	failing *atomic.Bool
	hits    *atomic.Int32
}

func (r faultyRecorder) Event(object runtime.Object, kind, reason, message string) {
	if object.(*corev1.ObjectReference).Name == "bad" && reason == r.reason && r.failing.Load() {
		r.hits.Add(1)
		panic("injected")
	}
	r.EventRecorder.Event(object, kind, reason, message)
}

func TestUnreadableContainerDoesNotHideOtherPods(t *testing.T) {
	h := newHarness(t, newPod("a", nil), newPod("b", nil))
	h.start()
	h.waitPod("a", "ready", ready)
	h.waitPod("b", "ready", ready)
	h.stop()
	id := h.rt.Containers("c")[0].ID
	h.rt.Set(func() {
		h.rt.Fail = func(_ string, req any) error {
			if r, ok := req.(*runtimeapi.ContainerStatusRequest); ok && r.ContainerId == id {
				return errors.New("corrupt record")
			}
			return nil
		}
	})
	h.start()
	if all, err := h.m.cfg.CRI.Pods(t.Context()); err != nil || len(all) != 2 {
		t.Errorf("listed %d pods: %v", len(all), err)
	}
}

func TestPanicAffectsOnePodAndIsRetried(t *testing.T) {
	for _, where := range []string{"Pulled", "Killing", "status"} {
		t.Run(where, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t)
			var failing atomic.Bool
			var hits atomic.Int32
			failing.Store(true)
			h.configure = func(c *Config) { c.Recorder = faultyRecorder{c.Recorder, where, &failing, &hits} }
			h.client.PrependReactor("patch", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
				if where == "status" && a.(clienttesting.PatchAction).GetName() == "bad" && failing.Load() {
					hits.Add(1)
					panic("injected")
				}
				return false, nil, nil
			})
			h.start()
			h.create(newPod("bad", nil))
			if where == "Killing" {
				h.waitPod("bad", "ready", ready)
				h.del("bad", 30)
			}
			h.wait("a panic", func() bool { return hits.Load() > 0 })
			h.create(newPod("good", nil))
			h.waitPod("good", "ready", ready)
			failing.Store(false)
			if where == "Killing" {
				h.wait("deletion", func() bool { return h.get("bad") == nil })
			} else {
				h.waitPod("bad", "ready", ready)
			}
		})
	}
}
