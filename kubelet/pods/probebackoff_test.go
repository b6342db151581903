package pods

import (
	"testing"

	"github.com/skiff-k8s/skiff/kubelet/internal/fakecri"
)

func TestContainersKilledByProbesBackOff(t *testing.T) {
	h := newHarness(t)
	h.rt.RunExec = func(*fakecri.Container, []string) (string, int32, error) { return "", 1, nil }
	h.start()
	kinds := []string{"liveness", "startup"}
	for _, kind := range kinds {
		h.create(podOf(t, kind, "containers: [{"+kind+"Probe: {exec: {command: [check]}, periodSeconds: 1, successThreshold: 1, failureThreshold: 1}}]"))
	}
	for _, kind := range kinds {
		h.waitPod(kind, "back-off", waitsWith("restarting failed container"))
	}
}
