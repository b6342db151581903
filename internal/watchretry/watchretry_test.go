package watchretry

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// startingServer refuses connections until it is up.
type startingServer struct{ up time.Time }

func (s startingServer) RoundTrip(*http.Request) (*http.Response, error) {
	if time.Now().Before(s.up) {
		return nil, syscall.ECONNREFUSED
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func TestWrap(t *testing.T) {
	for _, c := range []struct {
		path   string
		outage time.Duration
		want   error
	}{
		{"/pods?watch=true", 55 * time.Second, nil},
		{"/pods?watch=true", time.Hour, context.DeadlineExceeded},
		{"/pods", time.Second, syscall.ECONNREFUSED},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := Wrap(startingServer{time.Now().Add(c.outage)}).RoundTrip(httptest.NewRequestWithContext(ctx, http.MethodGet, c.path, nil))
			if !errors.Is(err, c.want) {
				t.Errorf("%s during an outage of %s: got %v, want %v", c.path, c.outage, err, c.want)
			}
		})
	}
}
