package statefulset

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/skiff-k8s/skiff/controllers/controllertest"
)

func TestClaimsDoNotMultiplyALargeSelector(t *testing.T) {
	set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Selector: &metav1.LabelSelector{}, VolumeClaimTemplates: make([]corev1.PersistentVolumeClaim, 200)}}
	for i := range 200 {
		metav1.AddLabelToSelector(set.Spec.Selector, fmt.Sprint("label", i), "a")
	}
	env := controllertest.New(t)
	c, err := New(env.Config)
	if err != nil {
		t.Fatal(err)
	}
	err = c.makeClaims(t.Context(), set, 0)
	if events := strings.Join(env.DrainEvents(), "; "); err == nil || len(env.Client.Actions()) > 0 || !strings.Contains(events, "smaller selector") {
		t.Errorf("error %v, %d requests, events %q; want only an error and a warning", err, len(env.Client.Actions()), events)
	}
}
