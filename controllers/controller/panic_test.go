package controller_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/skiff-k8s/skiff/controllers/controller"
	"github.com/skiff-k8s/skiff/controllers/controllertest"
	"github.com/skiff-k8s/skiff/controllers/ownership"
	"github.com/skiff-k8s/skiff/internal/panics"
)

func TestPanicStaysWithItsObject(t *testing.T) {
	for _, place := range []string{"indexer", "handler", "reconcile", "parallel write"} {
		t.Run(place, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := controllertest.New(t, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "bad", UID: "1"}},
					&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "good", UID: "2"}})
				var repaired atomic.Bool
				visit := func(here, name string) {
					if here == place && name == "bad" && !repaired.Load() {
						panic("bad object")
					}
				}
				done := map[string]*atomic.Bool{"bad": {}, "good": {}}
				loop := controller.NewLoop("test", 1, e.Clock, e.Logger, func(_ context.Context, key controller.Key) (time.Duration, error) {
					visit("reconcile", key.Name)
					_, err := ownership.Parallel(2, func(int) error { visit("parallel write", key.Name); return nil })
					done[key.Name].Store(err == nil)
					return 0, err
				})
				nodes := e.Informers.Core().V1().Nodes().Informer()
				err := errors.Join(
					controller.AddIndexers(nodes, cache.Indexers{"test": func(o any) ([]string, error) {
						visit("indexer", o.(*corev1.Node).Name)
						return nil, nil
					}}),
					controller.Watch(loop, nodes, controller.OnEach(func(n *corev1.Node) {
						visit("handler", n.Name)
						loop.Add(controller.KeyOf(n))
					})),
				)
				if err != nil {
					t.Fatal(err)
				}
				before, _ := panics.Recovered()
				e.Start(loop)
				e.After(time.Minute)
				if after, _ := panics.Recovered(); after == before || after > before+40 || !done["good"].Load() {
					t.Errorf("%d panics in a minute; other object reconciled: %v", after-before, done["good"].Load())
				}
				repaired.Store(true)
				e.After(2 * time.Minute)
				if !done["bad"].Load() {
					t.Error("the object was not retried")
				}
			})
		})
	}
}

type panicking struct{}

func (panicking) Run(context.Context) error { panic("bad controller") }

func TestManagerReturnsPanicForRestart(t *testing.T) {
	e := controllertest.New(t)
	spec := controller.Spec{Name: "test", New: func(record.EventRecorder) (controller.Controller, error) { return panicking{}, nil }}
	m := controller.Manager{Specs: []controller.Spec{spec}, Client: e.Client, Informers: e.Informers, Logger: e.Logger}
	if err := m.Run(t.Context()); !panics.Is(err) {
		t.Errorf("got %v, want a recovered panic", err)
	}
}
