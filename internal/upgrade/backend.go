package upgrade

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/remotecommand"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/skiff-k8s/skiff/internal/panics"
)

const (
	// handshakeTimeout bounds connecting to a backend, and waiting for its response.
	handshakeTimeout = time.Minute
	// bufferSize bounds a response's header and an error's body. Ordinary frames fit in it.
	bufferSize = 64 << 10

	lostStatus = `{"status":"Failure","message":"the connection to the container was lost or timed out before the command finished; its output may be incomplete"}`
)

// backendConn is a connection to the next hop, from the upgrade request on.
//
// SPDY clients take an empty error stream for exit code 0, even if the connection broke. So
// backendConn starts the error stream with a space, which is valid JSON only if a status follows.
// That covers a break anywhere, including the death of this process. If it is the backend that
// disconnects, a status that explains it follows.
type backendConn struct {
	net.Conn
	idleTimeout time.Duration
	idle        *time.Timer // nil without a timeout

	// Only Read uses these.
	in          *bufio.Reader
	next        func() error // fills pending and pass
	pending     []byte       // returned first
	pass        int64        // bytes of in to return after pending
	err         error
	wantStatus  bool
	errorStream uint32

	mu               sync.Mutex
	upgraded, isSPDY bool
	isCommand        bool
	sent             sentFrames
}

func newBackendConn(conn net.Conn, idleTimeout time.Duration) *backendConn {
	c := &backendConn{Conn: conn, idleTimeout: idleTimeout, in: bufio.NewReaderSize(conn, bufferSize)}
	c.next, c.err = c.readResponse, conn.SetDeadline(time.Now().Add(handshakeTimeout))
	if idleTimeout > 0 {
		c.idle = time.AfterFunc(idleTimeout, func() { _ = conn.Close() })
	}
	return c
}

func (c *backendConn) active() {
	if c.idle != nil {
		c.idle.Reset(c.idleTimeout)
	}
}

func (c *backendConn) Close() error {
	if c.idle != nil {
		c.idle.Stop()
	}
	return c.Conn.Close()
}

// Write hides errors after the upgrade. A relay would stop at them and drop output that it has
// not read yet; Read reports the failure after that output.
func (c *backendConn) Write(p []byte) (int, error) {
	var upgraded, traffic bool
	if err := panics.Call(nil, "stream relay", func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		upgraded, traffic = c.upgraded, !c.isSPDY || c.sent.scan(p)
		if c.isCommand && c.sent.notStdin > maxResize {
			return errResize
		}
		return nil
	}); err != nil {
		return 0, err
	}
	n, err := c.Conn.Write(p)
	if err == nil && traffic {
		c.active()
	}
	if upgraded {
		return len(p), nil
	}
	return n, err
}

func (c *backendConn) Read(p []byte) (int, error) {
	for len(c.pending) == 0 && c.pass == 0 {
		if c.err != nil {
			return 0, c.err
		}
		c.err = panics.Call(nil, "stream relay", c.next)
	}
	if len(c.pending) > 0 {
		n := copy(p, c.pending)
		c.pending = c.pending[n:]
		return n, nil
	}
	n, err := c.in.Read(p[:min(int64(len(p)), c.pass)])
	c.pass -= int64(n)
	if n > 0 && !c.isSPDY {
		c.active()
	}
	return n, err
}

func (c *backendConn) readResponse() error {
	var header []byte
	for !bytes.HasSuffix(header, []byte("\n\r\n")) && !bytes.HasSuffix(header, []byte("\n\n")) {
		line, err := c.in.ReadSlice('\n')
		if header = append(header, line...); len(header) >= bufferSize {
			return fmt.Errorf("the backend's response header exceeds %d bytes", bufferSize)
		}
		if err != nil {
			return fmt.Errorf("read the backend's response: %w", err)
		}
	}
	resp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(header)), nil)
	if err != nil {
		return fmt.Errorf("parse the backend's response: %w", err)
	}
	c.pending = header
	if resp.StatusCode != http.StatusSwitchingProtocols {
		c.pass = bufferSize
		return io.EOF
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.upgraded, c.isSPDY = true, strings.EqualFold(resp.Header.Get(httpstream.HeaderUpgrade), spdy.HeaderSpdy31)
	protocol := resp.Header.Get(httpstream.HeaderProtocolVersion)
	if c.isSPDY = c.isSPDY && protocol != ""; !c.isSPDY { // without a Kubernetes protocol the stream is opaque
		c.pass = math.MaxInt64
	}
	c.isCommand = strings.HasSuffix(protocol, remotecommand.StreamProtocolV1Name)
	c.wantStatus = protocol == remotecommand.StreamProtocolV4Name || protocol == remotecommand.StreamProtocolV5Name
	c.next = c.readFrame
	return c.SetDeadline(time.Time{})
}

// readFrame holds a frame back until it is complete, so that a status can follow a break.
func (c *backendConn) readFrame() error {
	raw, err := c.in.Peek(frameHeaderSize)
	if err == nil {
		raw, err = c.in.Peek(min(frame(raw).size(), bufferSize))
	}
	if err != nil {
		if c.wantStatus && c.errorStream != 0 {
			c.pending = dataFrame(c.errorStream, lostStatus)
		}
		return err
	}
	f := frame(raw)
	c.pass = int64(f.size())
	if f.isData() {
		c.active()
		if f.isDataOf(c.errorStream) && len(bytes.TrimSpace(f[frameHeaderSize:])) > 0 {
			c.wantStatus = false
		}
	} else if stream := f.replyTo(); c.wantStatus && c.errorStream == 0 && stream != 0 && c.isErrorStream(stream) {
		c.errorStream, c.next = stream, c.startStatus
	}
	return nil
}

func (c *backendConn) isErrorStream(stream uint32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sent.errorStream() == stream
}

func (c *backendConn) startStatus() error {
	c.pending, c.next = dataFrame(c.errorStream, " "), c.readFrame
	return nil
}
