package garbagecollector

import (
	"testing"
	"testing/synctest"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	metadatafake "k8s.io/client-go/metadata/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestClusterScopedDependentOfNamespacedOwnerIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := object("Deployment", "d")
		f := start(t, d, object("Widget", "w", d), object("Pod", "p", d), object("Widget", "stray", object("Deployment", "missing")))
		f.terminate("Deployment", "d", metav1.FinalizerDeleteDependents)
		if got := f.get("Deployment", "d").Finalizers; len(got) > 0 {
			t.Errorf("an invalid reference blocks the owner: %v", got)
		}
		f.delete("Deployment", "d")
		f.want("Pod", "p", false)
		f.want("Widget", "w", true)
		f.want("Widget", "stray", true)
	})
}

func TestOwnerThatCannotBeReadIsNotAbsent(t *testing.T) {
	for _, answer := range []error{
		apierrors.NewGenericServerResponse(404, "GET", gvrs["Widget"].GroupResource(), "w", "404 page not found", 0, true),
		apierrors.NewNotFound(schema.GroupResource{}, ""),
		apierrors.NewServiceUnavailable("backend is down"),
	} {
		synctest.Test(t, func(t *testing.T) {
			f := startWith(t, func(client *metadatafake.FakeMetadataClient) {
				client.PrependReactor("get", "widgets", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, answer })
			}, object("Pod", "kept", object("Widget", "w")), object("Pod", "garbage", object("Deployment", "missing")))
			f.want("Pod", "kept", true)
			f.want("Pod", "garbage", false)
		})
	}
}
