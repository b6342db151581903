package garbagecollector

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	discoveryfake "k8s.io/client-go/discovery/fake"
	metadatafake "k8s.io/client-go/metadata/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/clock"

	"github.com/skiff-k8s/skiff/controllers/controller"
	"github.com/skiff-k8s/skiff/internal/panics"
)

func panicOnce() clienttesting.ReactionFunc {
	var done atomic.Bool
	return func(clienttesting.Action) (bool, runtime.Object, error) {
		if !done.Swap(true) {
			panic("injected")
		}
		return false, nil, nil
	}
}

func TestCollectorRecoversFromPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scheme := metadatafake.NewTestScheme()
		if err := metav1.AddMetaToScheme(scheme); err != nil {
			t.Fatal(err)
		}
		owner := object("Deployment", "d")
		f := flow{t, metadatafake.NewSimpleMetadataClient(scheme, owner, object("Pod", "owned", owner), object("Pod", "garbage", object("Deployment", "missing")))}
		discovery := &discoveryfake.FakeDiscovery{Fake: &clienttesting.Fake{Resources: lists}}
		discovery.PrependReactor("*", "*", panicOnce())
		f.client.PrependReactor("delete", "pods", panicOnce())
		c, err := New(controller.Config{Metadata: f.client, Discovery: discovery, Events: record.NewFakeRecorder(10), Clock: clock.RealClock{}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		before, _ := panics.Recovered()
		done := make(chan error)
		go func() { done <- c.Run(t.Context()) }()
		t.Cleanup(func() {
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
		f.settle()
		f.want("Pod", "garbage", false)
		c.changed(resource{}, nil) // panics with the graph locked
		f.settle()
		f.want("Pod", "owned", true)
		f.delete("Deployment", "d")
		f.want("Pod", "owned", false)
		if after, _ := panics.Recovered(); after-before != 3 {
			t.Errorf("%d panics were counted, want 3", after-before)
		}
	})
}
