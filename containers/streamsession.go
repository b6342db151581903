package containers

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"k8s.io/cri-streaming/pkg/streaming/remotecommand"

	"github.com/skiff-k8s/skiff/internal/panics"
	"github.com/skiff-k8s/skiff/internal/upgrade"
)

const streamComponent = "runtime streams"

const (
	// maxForwards bounds the connections that one port-forward session carries at a time.
	maxForwards = 1024
	// streamsPerForward are a data stream and an error stream.
	streamsPerForward = 2
	// maxStreams leaves room to report errTooManyForwards. Past it the session is closed.
	maxStreams = 2 * maxForwards * streamsPerForward
)

var errTooManyForwards = fmt.Errorf("a port-forward session carries at most %d connections at a time: close some or start another session", maxForwards)

// streamSession is one client's connection. It turns a panic into an error status, without which
// the client would report success.
type streamSession struct {
	server *streamServer
	// connected is canceled when the client is gone.
	connected context.Context
	// stdin is whether the client sends input. Over WebSocket the library passes a reader anyway.
	stdin bool

	streams  *upgrade.StreamLimiter
	forwards *atomic.Int32 // in progress
}

// ExecInContainer lets the command outlive its client, as other runtimes do.
func (s streamSession) ExecInContainer(ctx context.Context, pod, uid, id string, cmd []string, in io.Reader, out, errOut io.WriteCloser, tty bool, resize <-chan remotecommand.TerminalSize, timeout time.Duration) error {
	return panics.Call(nil, streamComponent, func() error {
		return s.server.ExecInContainer(context.WithoutCancel(ctx), pod, uid, id, cmd, in, out, errOut, tty, resize, timeout)
	})
}

func (s streamSession) AttachContainer(_ context.Context, pod, uid, id string, in io.Reader, out, errOut io.WriteCloser, tty bool, resize <-chan remotecommand.TerminalSize) error {
	if !s.stdin {
		in = nil
	}
	return panics.Call(nil, streamComponent, func() error {
		return s.server.AttachContainer(s.connected, pod, uid, id, in, out, errOut, tty, resize)
	})
}

func (s streamSession) PortForward(_ context.Context, id, uid string, port int32, stream io.ReadWriteCloser) error {
	defer s.streams.Release(streamsPerForward)
	defer s.forwards.Add(-1)
	if s.forwards.Add(1) > maxForwards {
		return errTooManyForwards
	}
	err := panics.Call(nil, streamComponent, func() error {
		return s.server.PortForward(s.connected, id, uid, port, stream)
	})
	// Free the stream even if the client never closes its half. Our half is closed, so this sends
	// nothing. After an error, the library reports it first and then does the same.
	if spdy, ok := stream.(interface{ Reset() error }); ok && err == nil {
		_ = spdy.Reset()
	}
	return err
}
