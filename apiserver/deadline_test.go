package apiserver_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/skiff-k8s/skiff/apiserver"
	"github.com/skiff-k8s/skiff/apiserver/servertest"
)

// smallBuffers makes the server's writes block soon after the client stops reading.
type smallBuffers struct{ net.Listener }

func (l smallBuffers) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return c, c.(*net.TCPConn).SetWriteBuffer(16 << 10)
}

func TestStalledClientsAreDisconnected(t *testing.T) {
	t.Parallel()
	s := servertest.Full(t)
	grantDefaultNamespace(t, s, "cluster-admin")
	for range 2 {
		wantResponse(t, s, 201, "", "POST "+defaultMaps, `{"metadata":{"generateName":"a"},"data":{"a":"`+strings.Repeat("a", 900<<10)+`"}}`)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	returned := make(chan string, 100)
	pending := map[string]bool{}
	for _, h2 := range []bool{false, true} {
		front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			s.ServeHTTP(w, req)
			returned <- req.UserAgent()
		}))
		front.Listener, front.EnableHTTP2 = smallBuffers{front.Listener}, h2
		front.StartTLS()
		t.Cleanup(front.Close)
		transport := front.Client().Transport.(*http.Transport)
		transport.DisableCompression, transport.HTTP2 = true, &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}
		for _, c := range []struct {
			method, query string
			body          bool
		}{{"POST", "", true}, {"DELETE", "", true}, {"GET", "", false}, {"GET", "&watch=1", false}, {"GET", "&watch=1", true}} {
			req, err := http.NewRequestWithContext(ctx, c.method, front.URL+defaultMaps+"?timeout=500ms"+c.query, nil)
			if err != nil {
				t.Fatal(err)
			}
			if c.body {
				r, w := io.Pipe()
				defer w.Close()
				req.Body, req.ContentLength = r, 99
			}
			name := fmt.Sprintf("HTTP/2: %t, %+v", h2, c)
			pending[name] = true
			req.Header.Set("User-Agent", name)
			req.Header.Set("Authorization", "Bearer "+servertest.UserToken)
			clients.Go(func() {
				if resp, err := transport.RoundTrip(req); err == nil {
					<-ctx.Done()
					resp.Body.Close()
				}
			})
		}
	}
	for len(pending) > 0 {
		select {
		case name := <-returned:
			delete(pending, name)
		case <-time.After(time.Minute):
			t.Fatalf("still being served: %v", pending)
		}
	}
	wantResponse(t, s, 200, `current_executing_seats{priority_level="global-default"} 0`, "GET /metrics", "")
}

func TestRequestTimeoutSparesIdleWatches(t *testing.T) {
	t.Parallel()
	s := servertest.New(t, func(c *apiserver.Config) { c.RequestTimeout = 300 * time.Millisecond })
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "POST %s?timeout=1h HTTP/1.1\r\nHost: a\r\nContent-Length: 99\r\n\r\n{", defaultMaps)
	if response, err := io.ReadAll(conn); !bytes.HasPrefix(response, []byte("HTTP/1.1 504")) {
		t.Errorf("stalled body: got %q, %v, want 504", response, err)
	}

	resp, err := http.Get(s.URL + defaultMaps + "?watch=1")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	// A second watch measures out more than the timeout and its grace period.
	wantResponse(t, s, 200, "", "GET "+defaultMaps+"?watch=1&timeoutSeconds=3", "")
	cache, _ := s.Caches.Resource("configmaps")
	if _, err := cache.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "late"}}, 0); err != nil {
		t.Fatal(err)
	}
	if event, err := bufio.NewReader(resp.Body).ReadString('\n'); !strings.Contains(event, "late") {
		t.Errorf("idle watch: got %q, %v", event, err)
	}
}
