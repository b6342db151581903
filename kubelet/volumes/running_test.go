package volumes

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// A kubelet restart or upgrade sets up the volumes of running pods again.
func TestRunningPodKeepsAVolumeThatNewPodsCannotUse(t *testing.T) {
	for spec, want := range map[string]string{
		"mountOptions: [discard, ro]": "ro=true rro=false []",
		"mountOptions: [noexec]":      "ro=false rro=false []",
		"local: {path: DIR/file}":     "ro=false rro=false []",
	} {
		for _, phase := range []corev1.PodPhase{corev1.PodPending, corev1.PodRunning} {
			m, _ := localVolume(t, "", spec)
			pod := podWith(t, writableClaim, "", "")
			pod.Status.Phase = phase
			if got := describeMount(t, m, pod, true); strings.Contains(got, want) != (phase == corev1.PodRunning) {
				t.Errorf("%s, %s pod: %s", spec, phase, got)
			}
		}
	}
}
