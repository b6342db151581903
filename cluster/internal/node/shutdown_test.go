package node

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/skiff-k8s/skiff/component"
)

// refusingUntil refuses connections before a point in time.
type refusingUntil time.Time

func (until refusingUntil) RoundTrip(*http.Request) (*http.Response, error) {
	if time.Now().Before(time.Time(until)) {
		return nil, syscall.ECONNREFUSED
	}
	return &http.Response{Body: http.NoBody}, nil
}

func TestRefusedWatchesWaitAndCanBeCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct {
			url    string
			outage time.Duration
			want   error
		}{
			{"/pods?watch=true", time.Minute - 3*time.Second, nil},
			{"/pods?watch=true", time.Hour, context.DeadlineExceeded},
			{"/pods", time.Second, syscall.ECONNREFUSED},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			_, err := watchRetrier{refusingUntil(time.Now().Add(test.outage))}.RoundTrip(httptest.NewRequestWithContext(ctx, http.MethodGet, test.url, nil))
			if cancel(); !errors.Is(err, test.want) {
				t.Errorf("%s, down for %s: %v, want %v", test.url, test.outage, err, test.want)
			}
		}
	})
}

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
