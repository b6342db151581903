package pods

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/skiff-k8s/skiff/kubelet/internal/fakecri"
)

// After the restart no probe answers, so only the previous status can keep the pods ready.
func TestRestartWritesNothing(t *testing.T) {
	h := newHarness(t)
	h.manifests = t.TempDir()
	spec := `{containers: [{name: c, image: "img:1", startupProbe: ` + execProbe + `, readinessProbe: ` + execProbe + `}]}`
	must(t, os.WriteFile(filepath.Join(h.manifests, "pod.yaml"), []byte(`{apiVersion: v1, kind: Pod, metadata: {name: static, namespace: ns}, spec: `+spec+`}`), 0o600))
	h.start()
	h.create(podOf(t, "plain", spec))
	h.waitPod("plain", "ready", ready)
	h.waitPod("static-node", "ready", ready)
	h.stop()

	h.rt.Set(func() {
		h.rt.RunExec = func(*fakecri.Container, []string) (string, int32, error) { return "", 0, errors.New("no answer") }
	})
	var asked atomic.Int32
	var known atomic.Bool
	h.configure = func(c *Config) {
		c.RuntimeName = func() string {
			if asked.Add(1); known.Load() {
				return "fake"
			}
			return ""
		}
	}
	h.client.ClearActions()
	h.start()
	h.wait("workers that run before the runtime has answered", func() bool { return asked.Load() > 2 && len(h.m.Pods()) == 2 })
	known.Store(true)
	h.m.WakeAll()
	h.wait("both statuses", func() bool {
		h.m.writer.mu.Lock()
		defer h.m.writer.mu.Unlock()
		return len(h.m.writer.items) == 2
	})
	h.stop() // drains the status queue
	for _, a := range h.client.Actions() {
		if !slices.Contains([]string{"get", "list", "watch"}, a.GetVerb()) {
			t.Errorf("the restart caused %s", a)
		}
	}
}
