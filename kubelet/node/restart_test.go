package node

import (
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestRestartGraceExpires(t *testing.T) {
	for bootID, want := range map[string]time.Duration{"this": restartGrace, "previous": 0} {
		synctest.Test(t, func(t *testing.T) {
			n := &Node{info: corev1.NodeSystemInfo{BootID: "this"}, object: &corev1.Node{Status: corev1.NodeStatus{
				NodeInfo:   corev1.NodeSystemInfo{BootID: bootID},
				Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
			}}}
			begun := time.Now()
			n.awaitRuntime(t.Context())
			if got := time.Since(begun); got != want {
				t.Errorf("Ready in the %s boot: NotReady was withheld for %v, want %v", bootID, got, want)
			}
		})
	}
}

func TestExtendedCapacityIsAllocatable(t *testing.T) {
	n, err := New(Config{Name: "n", RootDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	got := n.status(t.Context(), &corev1.NodeStatus{
		Capacity:    corev1.ResourceList{"example.com/added": resource.MustParse("4")},
		Allocatable: corev1.ResourceList{"example.com/removed": resource.MustParse("1")},
	}).Allocatable
	if added, removed := got["example.com/added"], got["example.com/removed"]; added.Value() != 4 || !removed.IsZero() {
		t.Errorf("allocatable %v", got)
	}
}
