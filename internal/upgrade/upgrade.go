// Package upgrade carries exec, attach and port-forward connections over one hop. Kubernetes'
// libraries speak the protocols. This package supplies the connections below them, so that
// closing loses no data and a broken stream is never taken for a successful command.
package upgrade

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"time"

	"k8s.io/apimachinery/pkg/util/proxy"
	translate "k8s.io/apiserver/pkg/util/proxy"
	"k8s.io/streaming/pkg/httpstream/wsstream"
)

// Backend is the next hop. Its redirects are not followed.
type Backend struct {
	URL *url.URL
	// Transport provides the dialer and the TLS configuration; nil means the defaults.
	Transport http.RoundTripper
	// IdleTimeout closes a connection without traffic; SPDY pings do not count. Zero means never.
	IdleTimeout time.Duration
	// Responder reports errors that occur before the upgrade.
	Responder proxy.ErrorResponder
}

// Relay passes an upgrade request of any protocol through.
func (b Backend) Relay(w http.ResponseWriter, r *http.Request) { Serve(w, r, b.relay()) }

// Command serves exec or attach. WebSocket with v5.channel.k8s.io is translated to SPDY
// (KEP-4006); other protocols pass through.
func (b Backend) Command(w http.ResponseWriter, r *http.Request, o translate.Options) {
	if !wsstream.IsWebSocketRequestWithStreamCloseProtocol(r) {
		serve(w, r, b.relay(), wsstream.IsWebSocketRequest(r))
		return
	}
	u, transport := b.cleartext()
	serve(w, r, translate.NewStreamTranslatorHandler(u, transport, 0, o), true)
}

// PortForward serves port forwarding. SPDY inside WebSocket is unwrapped; other protocols pass
// through.
func (b Backend) PortForward(w http.ResponseWriter, r *http.Request) {
	h := b.relay()
	if wsstream.IsWebSocketRequestWithTunnelingProtocol(r) {
		h = translate.NewTunnelingHandler(h)
	}
	Serve(w, r, h)
}

func (b Backend) relay() http.Handler {
	u, transport := b.cleartext()
	return proxy.NewUpgradeAwareHandler(u, transport, false, true, b.Responder)
}

// cleartext presents the backend to the libraries as plain HTTP. The dialer does the TLS
// handshake instead, which lets backendConn see the frames.
func (b Backend) cleartext() (*url.URL, *http.Transport) {
	u := *b.URL
	u.Scheme = "http"
	return &u, &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
		defer cancel()
		target := *b.URL
		if target.Scheme == "" {
			target.Scheme = "http"
		}
		conn, err := proxy.DialURL(ctx, &target, b.Transport)
		if err != nil {
			return nil, err
		}
		return newBackendConn(newLingerConn(conn, backendLinger), b.IdleTimeout), nil
	}}
}
