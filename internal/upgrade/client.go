package upgrade

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// inputGrace lets the last input of a client that has disconnected reach the container.
const inputGrace = 5 * time.Second

// Serve calls h, which may hijack the connection. Everything that h writes reaches the client
// even if h then closes the connection, and the request's context is canceled soon after the
// client disconnects.
func Serve(w http.ResponseWriter, r *http.Request, h http.Handler) { serve(w, r, h, false) }

func serve(w http.ResponseWriter, r *http.Request, h http.Handler, limitResize bool) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	j := &hijacker{ResponseWriter: w, limitResize: limitResize, gone: sync.OnceFunc(func() { time.AfterFunc(inputGrace, cancel) })}
	defer func() {
		// The libraries close it asynchronously, or never if the client creates no streams.
		if conn := j.conn; conn != nil {
			time.AfterFunc(handshakeTimeout, func() { _ = conn.Close() })
		}
	}()
	h.ServeHTTP(j, r.WithContext(ctx))
}

// Abort closes the connection that a handler under Serve has hijacked from w. The client sees
// an error, since the protocol's closing handshake is missing.
func Abort(w http.ResponseWriter) {
	if j, ok := w.(*hijacker); ok && j.conn != nil {
		_ = j.conn.Close()
	}
}

// hijacker must not have an Unwrap method: the libraries would use it to hijack the original.
type hijacker struct {
	http.ResponseWriter
	gone        func()
	conn        net.Conn
	limitResize bool
	streams     *StreamLimiter // nil: no limit
}

func (j *hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, rw, err := http.NewResponseController(j.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	early, _ := rw.Peek(rw.Reader.Buffered()) // cannot fail
	conn = newLingerConn(conn, clientLinger)
	in := io.MultiReader(bytes.NewReader(early), conn)
	if j.limitResize {
		in = &resizeLimiter{in: in}
	}
	if j.streams != nil {
		j.streams.in, in = in, j.streams
	}
	j.conn = &clientConn{Conn: conn, in: in, gone: j.gone}
	return j.conn, bufio.NewReadWriter(bufio.NewReader(j.conn), bufio.NewWriter(j.conn)), nil
}

// clientConn calls gone when it fails or is closed.
type clientConn struct {
	net.Conn
	in   io.Reader
	gone func()
}

func (c *clientConn) observe(n int, err error) (int, error) {
	if err != nil {
		c.gone()
	}
	return n, err
}

func (c *clientConn) Read(p []byte) (int, error)  { return c.observe(c.in.Read(p)) }
func (c *clientConn) Write(p []byte) (int, error) { return c.observe(c.Conn.Write(p)) }

func (c *clientConn) Close() error {
	c.gone()
	return c.Conn.Close()
}
