package upgrade

import (
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/moby/spdystream/spdy"
	"k8s.io/streaming/pkg/httpstream/wsstream"
)

// maxControlFrame bounds compressed stream headers, which can expand a thousandfold. Those of
// Kubernetes' protocols take under 100 bytes.
const maxControlFrame = 512

var (
	errTooManyStreams = errors.New("too many streams on one connection")
	errControlFrame   = errors.New("SPDY control frame is too large")
)

// StreamLimiter passes a client's SPDY frames through until it has opened too many streams. The
// libraries accept any number, and keep them until the connection closes.
type StreamLimiter struct {
	in     io.Reader
	room   atomic.Int64
	header frame // while incomplete
	left   int   // of the current frame's payload
	err    error
}

// LimitStreams limits the SPDY connection that a handler under Serve is about to hijack from w.
// A WebSocket client cannot add streams and is left alone.
func LimitStreams(w http.ResponseWriter, r *http.Request, limit int) *StreamLimiter {
	l := &StreamLimiter{}
	l.Release(limit)
	if j, ok := w.(*hijacker); ok && !wsstream.IsWebSocketRequest(r) {
		j.streams = l
	}
	return l
}

// Release makes room for n more streams. Call it when the server has finished with as many.
func (l *StreamLimiter) Release(n int) { l.room.Add(int64(n)) }

func (l *StreamLimiter) Read(p []byte) (int, error) {
	if l.err != nil {
		return 0, l.err
	}
	n, err := l.in.Read(p)
	for p = p[:n]; len(p) > 0; {
		if skip := min(l.left, len(p)); skip > 0 {
			l.left, p = l.left-skip, p[skip:]
			continue
		}
		if l.header, p = append(l.header, p[0]), p[1:]; len(l.header) < frameHeaderSize {
			continue
		}
		if l.err = l.admit(l.header); l.err != nil {
			return 0, l.err
		}
		l.header, l.left = l.header[:0], l.header.size()-frameHeaderSize
	}
	return n, err
}

func (l *StreamLimiter) admit(f frame) error {
	switch {
	case f.isData():
	case f.size() > maxControlFrame:
		return errControlFrame
	case spdy.ControlFrameType(binary.BigEndian.Uint16(f[2:])) == spdy.TypeSynStream && l.room.Add(-1) < 0:
		return errTooManyStreams
	}
	return nil
}
