package pods

import (
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"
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
