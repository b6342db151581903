package containers

import (
	"context"
	"io"
	"time"

	"k8s.io/cri-streaming/pkg/streaming/remotecommand"

	"github.com/skiff-k8s/skiff/internal/panics"
)

const streamComponent = "runtime streams"

// streamSession is one client's connection. It turns a panic into an error status, without which
// the client would report success.
type streamSession struct {
	server *streamServer
	// connected is canceled when the client is gone.
	connected context.Context
	// stdin is whether the client sends input. Over WebSocket the library passes a reader anyway.
	stdin bool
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
	return panics.Call(nil, streamComponent, func() error {
		return s.server.PortForward(s.connected, id, uid, port, stream)
	})
}
