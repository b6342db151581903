// Package watchretry retries watches while the API server refuses connections. client-go would
// back off for up to a minute and ignore cancellation meanwhile, which delays shutdown and recovery.
package watchretry

import (
	"net/http"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/wait"
)

// Wrap is a wrapper for rest.Config.
func Wrap(next http.RoundTripper) http.RoundTripper { return retrier{next} }

type retrier struct{ next http.RoundTripper }

func (w retrier) RoundTrip(r *http.Request) (*http.Response, error) {
	for delay := 100 * time.Millisecond; ; delay = min(2*delay, time.Second) {
		response, err := w.next.RoundTrip(r)
		if !utilnet.IsConnectionRefused(err) || r.URL.Query().Get("watch") != "true" {
			return response, err
		}
		select {
		case <-r.Context().Done():
			return nil, r.Context().Err()
		case <-time.After(wait.Jitter(delay, 1)):
		}
	}
}

// WrappedRoundTripper implements utilnet.RoundTripperWrapper.
func (w retrier) WrappedRoundTripper() http.RoundTripper { return w.next }
