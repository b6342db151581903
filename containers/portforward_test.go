package containers

import (
	"io"
	"net"
	"testing"
)

func tcpPair(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if near, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	if far, err = l.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return near, far
}

// halfClosing closes as a SPDY stream does.
type halfClosing struct{ *net.TCPConn }

func (h halfClosing) Close() error { return h.CloseWrite() }

func TestForwardHalfClose(t *testing.T) {
	for _, podFirst := range []bool{false, true} {
		first, stream := tcpPair(t)
		second, pod := tcpPair(t)
		if podFirst {
			first, second = second, first
		}
		done := make(chan error, 1)
		go func() { done <- forward(t.Context(), halfClosing{stream}, pod) }()
		for _, way := range [][2]*net.TCPConn{{first, second}, {second, first}} {
			const size = 1 << 20
			go func() { _, _ = way[0].Write(make([]byte, size)); _ = way[0].CloseWrite() }()
			if n, err := io.Copy(io.Discard, way[1]); err != nil || n != size {
				t.Errorf("pod closes first: %t: got %d bytes: %v", podFirst, n, err)
			}
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}
