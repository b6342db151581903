package ownership

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/record"
)

func TestAllowanceCountsPendingPods(t *testing.T) {
	events := record.NewFakeRecorder(2)
	for phase, want := range map[corev1.PodPhase]int{corev1.PodRunning: 500, corev1.PodPending: 3} {
		pods := slices.Repeat([]*corev1.Pod{{Status: corev1.PodStatus{Phase: phase}}}, maxPending-3)
		if got := (Pods{Events: events}).Allowance(&corev1.ReplicationController{}, pods, 500); got != want {
			t.Errorf("%s: got %d, want %d", phase, got, want)
		}
	}
	if len(events.Events) != 1 {
		t.Errorf("got %d events, want 1", len(events.Events))
	}
}
