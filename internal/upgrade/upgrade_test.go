package upgrade

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	translate "k8s.io/apiserver/pkg/util/proxy"
	"k8s.io/client-go/rest"
	client "k8s.io/client-go/tools/remotecommand"
	"k8s.io/cri-streaming/pkg/streaming/remotecommand"
)

type command func(ctx context.Context, in io.Reader, out io.Writer) error

func (c command) ExecInContainer(ctx context.Context, _, _, _ string, _ []string, in io.Reader, out, _ io.WriteCloser, _ bool, _ <-chan remotecommand.TerminalSize, _ time.Duration) error {
	return c(ctx, in, out)
}

func (c command) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	Serve(w, r, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		remotecommand.ServeExec(w, r, c, "", "", "", nil, &remotecommand.Options{Stdin: true, Stdout: true}, time.Hour, time.Minute, remotecommand.SupportedStreamingProtocols)
	}))
}

type badGateway struct{}

func (badGateway) Error(w http.ResponseWriter, _ *http.Request, err error) {
	http.Error(w, err.Error(), http.StatusBadGateway)
}

// chain is a runtime behind a kubelet behind an API server.
type chain struct {
	url      *url.URL
	accepted [3]chan net.Conn
}

func newChain(t *testing.T, h http.Handler, idle time.Duration) *chain {
	c := &chain{}
	for i := range c.accepted {
		c.accepted[i] = make(chan net.Conn, 10)
		s := httptest.NewUnstartedServer(h)
		s.Config.ConnContext = func(ctx context.Context, conn net.Conn) context.Context { c.accepted[i] <- conn; return ctx }
		s.StartTLS()
		t.Cleanup(s.Close)
		c.url = &url.URL{Scheme: "https", Host: s.Listener.Addr().String(), Path: "/exec"}
		b := Backend{URL: c.url, Transport: s.Client().Transport, IdleTimeout: idle, Responder: badGateway{}}
		h = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			b.Command(w, r, translate.Options{Stdin: true, Stdout: true})
		})
	}
	return c
}

func (c *chain) exec(ctx context.Context, websocket bool, in io.Reader, out io.Writer) error {
	config := &rest.Config{TLSClientConfig: rest.TLSClientConfig{Insecure: true}}
	e, err := client.NewSPDYExecutor(config, http.MethodPost, c.url)
	if websocket {
		e, err = client.NewWebSocketExecutor(config, http.MethodGet, c.url.String())
	}
	if err != nil {
		return err
	}
	return e.StreamWithContext(ctx, client.StreamOptions{Stdin: in, Stdout: out})
}

func eachProtocol(t *testing.T, test func(t *testing.T, websocket bool)) {
	t.Parallel()
	t.Run("SPDY", func(t *testing.T) { test(t, false) })
	t.Run("WebSocket", func(t *testing.T) { test(t, true) })
}

type ioFunc func([]byte) (int, error)

func (f ioFunc) Read(p []byte) (int, error)  { return f(p) }
func (f ioFunc) Write(p []byte) (int, error) { return f(p) }

// The client keeps sending, as its pings do, after the servers have closed.
func TestSlowReaderGetsEverything(t *testing.T) {
	eachProtocol(t, func(t *testing.T, websocket bool) {
		const size = 8 << 20
		c := newChain(t, command(func(_ context.Context, in io.Reader, out io.Writer) error {
			go func() { _, _ = io.Copy(io.Discard, in) }()
			_, err := io.CopyN(out, ioFunc(func(p []byte) (int, error) { return len(p), nil }), size)
			return err
		}), 0)
		got := 0
		in := ioFunc(func([]byte) (int, error) { time.Sleep(time.Millisecond); return 1, nil })
		out := ioFunc(func(p []byte) (int, error) { time.Sleep(time.Millisecond); got += len(p); return len(p), nil })
		if err := c.exec(t.Context(), websocket, in, out); err != nil || got != size {
			t.Errorf("got %d of %d bytes: %v", got, size, err)
		}
	})
}

func greetAndWait(t *testing.T) command {
	return func(_ context.Context, _ io.Reader, out io.Writer) error {
		_, err := io.WriteString(out, "hello")
		<-t.Context().Done()
		return err
	}
}

func TestBrokenStreamFails(t *testing.T) {
	eachProtocol(t, func(t *testing.T, websocket bool) {
		for i, hop := range []string{"runtime", "kubelet", "API server"} {
			c := newChain(t, greetAndWait(t), 0)
			cut := sync.OnceFunc(func() { _ = (<-c.accepted[i]).Close() })
			err := c.exec(t.Context(), websocket, strings.NewReader(""), ioFunc(func(p []byte) (int, error) { cut(); return len(p), nil }))
			if err == nil || hop != "API server" && !strings.Contains(err.Error(), "was lost") {
				t.Errorf("connection to the %s closed: %v", hop, err)
			}
		}
	})
}

func TestIdleStreamFails(t *testing.T) {
	// WebSocket and SPDY share the backend connection that times out.
	t.Parallel()
	c := newChain(t, greetAndWait(t), time.Second)
	if err := c.exec(t.Context(), true, strings.NewReader(""), io.Discard); err == nil {
		t.Error("an idle stream was reported as successful")
	}
}

func TestBackendRedirectIsNotFollowed(t *testing.T) {
	eachProtocol(t, func(t *testing.T, websocket bool) {
		other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") }))
		defer other.Close()
		c := newChain(t, http.RedirectHandler(other.URL, http.StatusFound), 0)
		if err := c.exec(t.Context(), websocket, strings.NewReader(""), io.Discard); err == nil {
			t.Error("a redirect was reported as successful")
		}
	})
}

func FuzzSentFrames(f *testing.F) {
	f.Add(append(dataFrame(1, "input"), 0x80, 3, 0, 6, 0, 0, 0, 4, 0, 0, 0, 1))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var whole, split sentFrames
		want, got := whole.scan(raw), false
		for i := range raw {
			got = split.scan(raw[i:i+1]) || got
		}
		if got != want || !bytes.Equal(whole.opening, split.opening) || whole.errorStream() != split.errorStream() {
			t.Errorf("the result depends on how the input is split: %+v, %+v", whole, split)
		}
	})
}
