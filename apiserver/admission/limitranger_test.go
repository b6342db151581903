package admission

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/skiff-k8s/skiff/apiserver/lookup/lookuptest"
	"github.com/skiff-k8s/skiff/apiserver/seams"
)

func TestLimitRangeDefaultsAreBounded(t *testing.T) {
	item := corev1.LimitRangeItem{Type: corev1.LimitTypeContainer, Default: corev1.ResourceList{}}
	for i := range 1000 {
		item.Default[corev1.ResourceName(fmt.Sprint("example.com/r", i))] = resource.MustParse("1")
	}
	plugin := &limitRanger{caches: lookuptest.New(t, &corev1.LimitRange{ObjectMeta: objectMeta("ns", "l"), Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{item}}})}
	for containers, rejected := range map[int]bool{2: false, 100: true} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: make([]corev1.Container, containers)}}
		err := plugin.Admit(t.Context(), &seams.Attributes{Operation: seams.Create, Resource: pods.WithVersion("v1"), Namespace: "ns", Object: pod})
		if apierrors.IsForbidden(err) != rejected {
			t.Errorf("%d containers: got %v, want rejected = %t", containers, err, rejected)
		}
	}
}
