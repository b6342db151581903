package containers

import (
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/portforward"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func onHostNetwork(c *runtimeapi.PodSandboxConfig) {
	c.Hostname, c.Linux.SecurityContext.NamespaceOptions.Network = "", runtimeapi.NamespaceMode_NODE
}

func TestLargeAnnotationsDoNotBreakTheSandboxList(t *testing.T) {
	h := newHarness(t)
	for range 2 { // as much as 72 pods with the largest valid annotations
		h.sandbox(func(c *runtimeapi.PodSandboxConfig) {
			c.Metadata.Uid, c.Annotations = rand.Text(), map[string]string{"a": strings.Repeat("x", 9<<20)}
		})
	}
	list, err := h.Runtime.ListPodSandbox(t.Context(), &runtimeapi.ListPodSandboxRequest{}, grpc.MaxCallRecvMsgSize(maxResponse))
	if len(list.GetItems()) != 2 {
		t.Errorf("listed %d sandboxes: %v", len(list.GetItems()), err)
	}
}

// forwardSession opens a port-forward session and returns a function that adds a stream to it.
func forwardSession(t *testing.T, h *harness, sandbox string, port int) func(kind string, request int) io.ReadWriteCloser {
	t.Helper()
	got, err := h.Runtime.PortForward(t.Context(), &runtimeapi.PortForwardRequest{PodSandboxId: sandbox})
	if err != nil {
		t.Fatal(err)
	}
	u, err := url.Parse(got.GetUrl())
	if err != nil {
		t.Fatal(err)
	}
	d, err := dialers["spdy"](u)
	if err != nil {
		t.Fatal(err)
	}
	conn, _, err := d.Dial(portforward.PortForwardProtocolV1Name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return func(kind string, request int) io.ReadWriteCloser {
		header := http.Header{}
		header.Set(corev1.StreamType, kind)
		header.Set(corev1.PortHeader, fmt.Sprint(port))
		header.Set(corev1.PortForwardRequestIDHeader, fmt.Sprint(request))
		created := make(chan io.ReadWriteCloser, 1)
		go func() { // CreateStream does not notice a closed connection
			stream, _ := conn.CreateStream(header)
			created <- stream
		}()
		select {
		case stream := <-created:
			return stream
		case <-conn.CloseChan():
			return nil
		}
	}
}

func TestPortForwardLimits(t *testing.T) {
	h := newHarness(t)
	sandbox, _ := h.sandbox(onHostNetwork)
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go func() {
		for {
			conn, err := server.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = conn.Write([]byte("x"))
				_, _ = conn.Read(make([]byte, 1))
			}()
		}
	}()
	port := server.Addr().(*net.TCPAddr).Port

	t.Run("only open connections count", func(t *testing.T) {
		open := forwardSession(t, h, sandbox, port)
		const closed = maxStreams/streamsPerForward - maxForwards + 1
		for i := range closed + maxForwards {
			failure, data := open(corev1.StreamTypeError, i), open(corev1.StreamTypeData, i)
			if data == nil {
				t.Fatalf("the session closed at connection %d", i)
			}
			if _, err := data.Read(make([]byte, 1)); err != nil {
				t.Fatalf("connection %d: %v", i, err)
			}
			if i < closed {
				_ = data.Close()
				if message, _ := io.ReadAll(failure); len(message) > 0 {
					t.Fatalf("connection %d: %s", i, message)
				}
			}
		}
		failure := open(corev1.StreamTypeError, -1)
		go open(corev1.StreamTypeData, -1)
		if message, _ := io.ReadAll(failure); !strings.Contains(string(message), errTooManyForwards.Error()) {
			t.Errorf("one connection too many: %q", message)
		}
	})
	t.Run("unpaired streams", func(t *testing.T) {
		open := forwardSession(t, h, sandbox, port)
		for i := range maxStreams + 1 {
			if accepted := open(corev1.StreamTypeData, i) != nil; accepted != (i < maxStreams) {
				t.Fatalf("stream %d: accepted is %t", i, accepted)
			}
		}
	})
	t.Run("large headers", func(t *testing.T) {
		open := forwardSession(t, h, sandbox, port)
		if open(strings.Repeat("x", 1<<20-1), 0); open(corev1.StreamTypeData, 1) != nil {
			t.Error("the session stayed open")
		}
	})
	t.Run("ports", func(t *testing.T) {
		_, err := h.Runtime.PortForward(t.Context(), &runtimeapi.PortForwardRequest{PodSandboxId: sandbox, Port: make([]int32, maxForwards+1)})
		if err == nil || !strings.Contains(err.Error(), errTooManyForwards.Error()) {
			t.Errorf("got %v", err)
		}
	})
}
