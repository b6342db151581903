package node

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/skiff-k8s/skiff/component"
)

func TestStuckComponentDoesNotDelayShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		start := time.Now() // of the bubble's fake clock
		stuck := component.Func(func(context.Context) error { <-t.Context().Done(); return nil })
		if err := runWithStopTimeout(ctx, stuck, slog.New(slog.DiscardHandler)); err != nil || time.Since(start) >= 5*time.Second {
			t.Errorf("stopped after %s: %v", time.Since(start), err)
		}
	})
}
