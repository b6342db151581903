package pods

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestPhaseWithInitContainersAndSidecars(t *testing.T) {
	waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	good := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}
	bad := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}}
	for name, tc := range map[string]struct {
		policy             string
		init, sidecar, app corev1.ContainerState
		stopped            bool
		want               corev1.PodPhase
	}{
		"init runs":                  {"Never", running, waiting, waiting, false, "Pending"},
		"init runs in a new sandbox": {"Always", running, bad, bad, false, "Pending"},
		"init failed":                {"Never", bad, waiting, waiting, false, "Failed"},
		"init will be retried":       {"OnFailure", bad, waiting, waiting, false, "Pending"},
		"deleted before init":        {"Always", waiting, waiting, waiting, true, "Failed"},
		"deleted during init":        {"Always", bad, waiting, waiting, true, "Failed"},
		"sidecar crashed":            {"Never", good, bad, running, false, "Running"},
		"sidecar outlives the app":   {"Never", good, running, good, false, "Running"},
		"sidecar was killed":         {"Never", good, bad, good, true, "Succeeded"},
		"app failed":                 {"Never", good, good, bad, false, "Failed"},
	} {
		pod := podOf(t, "p", `{initContainers: [{name: i}, {name: s, restartPolicy: Always}], restartPolicy: `+tc.policy+`}`)
		statuses := []corev1.ContainerStatus{{Name: "i", State: tc.init}, {Name: "s", State: tc.sidecar}, {Name: "c", State: tc.app}}
		if got := phaseOf(pod, statuses, tc.stopped, tc.app != waiting); got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}
