package ownership

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/record"
)

func TestAllowanceShrinksForLargeTemplates(t *testing.T) {
	var owner corev1.ReplicationController
	owner.Spec.Template = &corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Args: []string{strings.Repeat("a", 1<<20)}}}}}
	if got := (Pods{Events: record.NewFakeRecorder(1)}).Allowance(&owner, nil, 500); got != 63 {
		t.Errorf("%d pods of just over 1 MiB are allowed, want 63", got)
	}
}
