// Package redeliver retries event handlers that panic. Informers deliver each change once, so a
// handler that is only recovered would miss the change for good.
package redeliver

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/skiff-k8s/skiff/internal/panics"
)

const (
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 5 * time.Minute
)

// Handler passes changes of objects to Apply. It is not safe for concurrent use.
type Handler[T any] struct {
	// Apply handles a change: old is nil for an added object, obj for a deleted one.
	Apply func(old, obj *T)
	// Key identifies an object. It is called only after a panic.
	Key func(*T) string
	// Panicked is called after each panic. It arranges for retry to run after the delay, never
	// concurrently with Deliver.
	Panicked func(delay time.Duration, retry func())
	// Component and Logger are passed to panics.Call.
	Component string
	Logger    *slog.Logger

	failed map[string]*change[T]
}

type change[T any] struct{ old, obj *T }

// Deliver applies a change. An earlier change of the object that still awaits its retry is
// merged into it, so Apply never sees versions out of order.
func (h *Handler[T]) Deliver(old, obj *T) {
	if len(h.failed) > 0 {
		key := h.Key(cmp.Or(obj, old))
		if earlier := h.failed[key]; earlier != nil && obj != nil {
			old = earlier.old
		}
		delete(h.failed, key)
	}
	h.try(old, obj, firstBackoff)
}

func (h *Handler[T]) try(old, obj *T, backoff time.Duration) {
	if panics.Call(h.Logger, h.Component, func() error { h.Apply(old, obj); return nil }) == nil {
		return
	}
	if h.failed == nil {
		h.failed = map[string]*change[T]{}
	}
	key, c := h.Key(cmp.Or(obj, old)), &change[T]{old, obj}
	h.failed[key] = c
	h.Panicked(backoff, func() {
		if h.failed[key] != c {
			return
		}
		delete(h.failed, key)
		// No later event supersedes a deletion, so its retries must stop by themselves.
		if c.obj != nil || backoff < maxBackoff {
			h.try(c.old, c.obj, min(2*backoff, maxBackoff))
		}
	})
}
