package upgrade

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// How long a peer may take to read the remaining data and close its side.
const (
	clientLinger  = 4 * time.Hour
	backendLinger = time.Minute
)

// maxUnsent bounds the data that waits in a socket. WebSocket clients give up when a pong takes
// a minute, and pongs queue behind that data.
const maxUnsent = 128 << 10

// lingerConn keeps its socket open after Close until the peer has closed too. A closed socket
// would answer the peer's next ping with a reset and discard all data that is still in transit.
type lingerConn struct {
	net.Conn
	socket net.Conn // below TLS
	linger time.Duration

	mu     sync.Mutex
	closed bool
	reads  sync.WaitGroup
}

func newLingerConn(conn net.Conn, linger time.Duration) *lingerConn {
	c := &lingerConn{Conn: conn, socket: conn, linger: linger}
	if t, ok := conn.(*tls.Conn); ok {
		c.socket = t.NetConn()
	}
	if tcp, ok := c.socket.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { // only latency depends on it
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
			})
		}
	}
	return c
}

func (c *lingerConn) ifOpen(f func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	return f()
}

// explain replaces the timeout that Close uses to interrupt pending calls.
func (c *lingerConn) explain(n int, err error) (int, error) {
	if err != nil {
		return n, c.ifOpen(func() error { return err })
	}
	return n, nil
}

func (c *lingerConn) Read(p []byte) (int, error) {
	if err := c.ifOpen(func() error { c.reads.Add(1); return nil }); err != nil {
		return 0, err
	}
	defer c.reads.Done()
	return c.explain(c.Conn.Read(p))
}

func (c *lingerConn) Write(p []byte) (int, error) { return c.explain(c.Conn.Write(p)) }

func (c *lingerConn) SetDeadline(t time.Time) error {
	return c.ifOpen(func() error { return c.Conn.SetDeadline(t) })
}

func (c *lingerConn) SetReadDeadline(t time.Time) error {
	return c.ifOpen(func() error { return c.Conn.SetReadDeadline(t) })
}

func (c *lingerConn) SetWriteDeadline(t time.Time) error {
	return c.ifOpen(func() error { return c.Conn.SetWriteDeadline(t) })
}

func (c *lingerConn) Close() error {
	return c.ifOpen(func() error {
		c.closed = true
		err := c.Conn.SetDeadline(time.Unix(1, 0))
		go c.drain()
		return err
	})
}

// drain ignores errors: each means that the peer is gone or out of time.
func (c *lingerConn) drain() {
	defer c.socket.Close()
	t, secure := c.Conn.(*tls.Conn)
	if secure {
		_ = t.CloseWrite()
	}
	if half, ok := c.socket.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	} else if !secure {
		return // the peer would never see the end
	}
	c.reads.Wait()
	_ = c.socket.SetReadDeadline(time.Now().Add(c.linger))
	_, _ = io.Copy(io.Discard, c.socket)
}
