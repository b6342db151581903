package upgrade

import (
	"encoding/binary"
	"errors"
	"io"

	"k8s.io/apimachinery/pkg/util/remotecommand"
)

// maxResize bounds the terminal sizes of one connection, about 150,000 of them. The libraries
// buffer each JSON value on that stream, however long it is.
const maxResize = 4 << 20

var errResize = errors.New("too much data on the terminal resize stream")

// resizeLimiter passes a client's WebSocket frames through until they exceed maxResize.
type resizeLimiter struct {
	in     io.Reader
	start  []byte // the current frame's header and channel number, while incomplete
	left   uint64 // of its payload
	resize uint64
}

func (l *resizeLimiter) Read(p []byte) (int, error) {
	n, err := l.in.Read(p)
	for p = p[:n]; len(p) > 0; {
		if skip := min(l.left, uint64(len(p))); skip > 0 {
			l.left, p = l.left-skip, p[skip:]
			continue
		}
		l.start, p = append(l.start, p[0]), p[1:]
		channel, size, ok := channelFrame(l.start)
		if !ok {
			continue
		}
		l.start, l.left = l.start[:0], size
		if channel == remotecommand.StreamResize || channel == '0'+remotecommand.StreamResize {
			l.resize += min(size, maxResize+1)
		}
	}
	if l.resize > maxResize {
		return 0, errResize
	}
	return n, err
}

// channelFrame decodes the start of a masked frame (RFC 6455): its first payload byte and the
// number of bytes after that. ok is false while more is needed.
func channelFrame(b []byte) (channel byte, size uint64, ok bool) {
	if len(b) < 6 {
		return 0, 0, false
	}
	mask := 2
	switch size = uint64(b[1] & 0x7f); {
	case size == 126:
		mask, size = 4, uint64(binary.BigEndian.Uint16(b[2:]))
	case size == 127 && len(b) < 10:
		return 0, 0, false
	case size == 127:
		mask, size = 10, binary.BigEndian.Uint64(b[2:])&^(1<<63)
	}
	if size == 0 || len(b) <= mask+4 {
		return 0, 0, size == 0 && len(b) == mask+4
	}
	return b[mask+4] ^ b[mask], size - 1, true
}
