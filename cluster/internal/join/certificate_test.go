package join

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func TestNamesOfStoppedNodes(t *testing.T) {
	stopped := corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}}
	client := fake.NewClientset(
		&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker"}, Status: stopped},
		&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "server", Labels: map[string]string{"node-role.kubernetes.io/control-plane": ""}}, Status: stopped},
	)
	if err := workerNameFree(t.Context(), client, "worker"); err != nil {
		t.Errorf("a worker cannot rejoin: %v", err)
	}
	if err := NameFree(t.Context(), client, "server"); err != nil {
		t.Errorf("a control plane cannot rejoin: %v", err)
	}
	if err := workerNameFree(t.Context(), client, "server"); err == nil || !strings.Contains(err.Error(), "kubectl delete node server") {
		t.Errorf("a worker with a control plane's name: got %v, want an error with the fix", err)
	}
}
