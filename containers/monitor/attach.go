package monitor

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// stallLimit is how long a client that reads nothing may block the container's output.
	stallLimit = 2 * time.Minute
	// replyGrace lets the container answer the last input before its client is detached.
	replyGrace = 2 * time.Second
)

var errCutOff = errors.New("output is incomplete: the client stopped reading or the container's monitor died; see the container's log")

// Attach copies the container's output to out and errOut (nil for unwanted) and in to its input,
// until the container exits or the caller closes closed. It returns an error if output was lost.
func Attach(dir string, in io.Reader, out, errOut io.Writer, closed <-chan struct{}) error {
	return (&attachment{in: in, out: out, errOut: errOut, stall: stallLimit}).run(dir, closed)
}

// AttachUntilEOF is Attach that also returns after all of in was delivered. It suits containers
// whose input stays open for the next client.
func AttachUntilEOF(dir string, in io.Reader, out, errOut io.Writer, closed <-chan struct{}) error {
	return (&attachment{in: in, out: out, errOut: errOut, stall: stallLimit, untilEOF: true}).run(dir, closed)
}

type attachment struct {
	in          io.Reader
	out, errOut io.Writer
	stall       time.Duration
	untilEOF    bool
	detached    atomic.Bool
}

func (a *attachment) run(dir string, closed <-chan struct{}) error {
	c, err := Dial(dir)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	// Monitors of all versions send subscribers the exit after the last output.
	if _, err := c.subscribe(); err != nil {
		return err
	}
	if err := c.call(reqAttach, binary.NativeEndian.AppendUint32(nil, uint32(a.stall.Milliseconds()))); err != nil {
		return err
	}
	done := make(chan struct{})
	defer close(done)
	go func() {
		select {
		case <-closed:
			_ = c.Close()
		case <-done:
		}
	}()
	if a.in != nil {
		go a.feed(c, done)
	}
	return a.copyOutput(c)
}

func (a *attachment) feed(c *Conn, done <-chan struct{}) {
	c.feed(a.in)
	half, ok := c.c.(*net.UnixConn)
	if !a.untilEOF || !ok {
		return
	}
	select {
	case <-time.After(replyGrace):
		// The monitor hangs up once it has read all input.
		a.detached.Store(true)
		_ = half.CloseWrite()
	case <-done:
	}
}

func (a *attachment) copyOutput(c *Conn) error {
	buf := make([]byte, chunk+1)
	for {
		n, err := c.c.Read(buf)
		switch {
		case errors.Is(err, unix.ECONNRESET):
			continue // the monitor left input unread; this is reported once, ahead of queued output
		case errors.Is(err, net.ErrClosed):
			return nil
		case err != nil && !errors.Is(err, io.EOF):
			return fmt.Errorf("attach: %w", err)
		case n == 0 && a.detached.Load():
			return nil
		case n == 0:
			return errCutOff
		case buf[0] == rspExit:
			return nil
		case buf[0] == rspStdout && a.out != nil:
			_, err = a.out.Write(buf[1:n])
		case buf[0] == rspStderr && a.errOut != nil:
			_, err = a.errOut.Write(buf[1:n])
		}
		if err != nil {
			return fmt.Errorf("attach: %w", err)
		}
	}
}
