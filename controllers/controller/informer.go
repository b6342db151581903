package controller

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/skiff-k8s/skiff/internal/panics"
	"github.com/skiff-k8s/skiff/internal/redeliver"
)

// register adds handlers to an informer. A change whose handler panics is retried with backoff.
func register[T any](inf cache.SharedInformer, h Handlers[T], log *slog.Logger, name string) (cache.InformerSynced, error) {
	var mu sync.Mutex // serializes retries with the informer's calls
	handler := redeliver.Handler[T]{
		Apply: h.apply, Key: uidOf[T], Component: name, Logger: log,
		Panicked: func(delay time.Duration, retry func()) {
			time.AfterFunc(delay, func() {
				mu.Lock()
				defer mu.Unlock()
				if !inf.IsStopped() {
					retry()
				}
			})
		},
	}
	deliver := func(old, obj *T) {
		mu.Lock()
		defer mu.Unlock()
		if old != nil && obj != nil && uidOf(old) != uidOf(obj) {
			// After a relist, an object that was deleted and recreated arrives as an update.
			handler.Deliver(old, nil)
			old = nil
		}
		if old != nil || obj != nil {
			handler.Deliver(old, obj)
		}
	}
	reg, err := inf.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { deliver(nil, typed[T](o)) },
		UpdateFunc: func(old, o any) { deliver(typed[T](old), typed[T](o)) },
		DeleteFunc: func(o any) { deliver(typed[T](o), nil) },
	})
	if err != nil {
		return nil, fmt.Errorf("adding event handler: %w", err)
	}
	return reg.HasSynced, nil
}

func (h Handlers[T]) apply(old, obj *T) {
	switch {
	case old == nil && h.Added != nil:
		h.Added(*obj)
	case obj == nil && h.Deleted != nil:
		h.Deleted(*old)
	case old != nil && obj != nil && h.Updated != nil:
		h.Updated(*old, *obj)
	}
}

func typed[T any](o any) *T {
	if tombstone, ok := o.(cache.DeletedFinalStateUnknown); ok {
		o = tombstone.Obj
	}
	if obj, ok := o.(T); ok {
		return &obj
	}
	return nil
}

func uidOf[T any](obj *T) string {
	if m, ok := any(*obj).(metav1.Object); ok {
		return string(m.GetUID())
	}
	return ""
}

// AddIndexers adds indexes to an informer. An object whose index function fails or panics is
// left out of that index; client-go would stop the process in either case.
func AddIndexers(inf cache.SharedIndexInformer, indexers cache.Indexers) error {
	guarded := cache.Indexers{}
	for name, index := range indexers {
		guarded[name] = func(o any) (values []string, _ error) {
			err := panics.Call(nil, "indexer", func() (err error) {
				values, err = index(o)
				return err
			})
			if err != nil {
				slog.Warn("failed to index an object", "index", name, "err", err)
				return nil, nil
			}
			return values, nil
		}
	}
	return inf.AddIndexers(guarded)
}
