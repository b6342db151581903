package endpointslicemirroring

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/skiff-k8s/skiff/controllers/controllertest"
)

func TestCopiedMetadataIsBounded(t *testing.T) {
	for annotation, want := range map[string]int{"copied": 32, corev1.LastAppliedConfigAnnotation: 40} {
		synctest.Test(t, func(t *testing.T) {
			meta := metav1.ObjectMeta{Namespace: "ns", Name: "a", Annotations: map[string]string{annotation: strings.Repeat("a", 250<<10)}}
			subsets := slices.Repeat([]corev1.EndpointSubset{{Addresses: []corev1.EndpointAddress{{IP: "192.0.2.1"}}}}, 40)
			env := controllertest.New(t, &corev1.Service{ObjectMeta: meta}, &corev1.Endpoints{ObjectMeta: meta, Subsets: subsets})
			c, err := New(env.Config)
			if err != nil {
				t.Fatal(err)
			}
			env.Start(c)
			list, err := env.Client.DiscoveryV1().EndpointSlices("ns").List(t.Context(), metav1.ListOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if events := env.DrainEvents(); len(list.Items) != want || (len(events) > 0) != (want < len(subsets)) {
				t.Errorf("annotation %s: %d slices and events %q, want %d slices", annotation, len(list.Items), events, want)
			}
		})
	}
}
