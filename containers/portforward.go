package containers

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// forwardIdle is how long one direction of a forwarded connection may be idle when the other is
// finished for good. Some clients close their side only after the server has.
const forwardIdle = time.Second

// forward copies between a client's stream and a pod's connection. Either side may close its
// sending half and keep receiving. ctx is canceled when the client is gone.
func forward(ctx context.Context, stream io.ReadWriteCloser, pod net.Conn) error {
	fromPod, toPod := make(chan error, 1), make(chan struct{})
	go func() {
		_, err := io.Copy(stream, pod)
		fromPod <- err
	}()
	upload := &progressWriter{to: pod}
	go func() {
		// A pod may answer without reading everything, so a failure here must not cut the answer off.
		_, _ = io.Copy(upload, stream)
		if tcp, ok := pod.(*net.TCPConn); ok {
			_ = tcp.CloseWrite()
		}
		close(toPod)
		_, _ = io.Copy(io.Discard, stream) // unread data would block the connection's other streams
	}()
	select {
	case err := <-fromPod:
		if err != nil {
			return err
		}
		_ = stream.Close() // closes the sending half; fails if the client has reset the stream
	case <-ctx.Done():
	}
	for {
		before := upload.steps.Load()
		select {
		case <-toPod:
			return nil
		case <-time.After(forwardIdle):
			if writing := before%2 == 1; upload.steps.Load() == before && (!writing || ctx.Err() != nil) {
				return nil
			}
		}
	}
}

// progressWriter counts the start and the end of each write.
type progressWriter struct {
	to    io.Writer
	steps atomic.Uint64
}

func (w *progressWriter) Write(p []byte) (int, error) {
	w.steps.Add(1)
	defer w.steps.Add(1)
	return w.to.Write(p)
}
