package upgrade

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/moby/spdystream/spdy"
	corev1 "k8s.io/api/core/v1"
)

const frameHeaderSize = 8

// frame is the start of a SPDY/3.1 frame, at least its header.
type frame []byte

func (f frame) isData() bool { return f[0]&0x80 == 0 }

// size includes the header.
func (f frame) size() int { return frameHeaderSize + int(binary.BigEndian.Uint32(f[4:])&0xffffff) }

func (f frame) isDataOf(stream uint32) bool { return binary.BigEndian.Uint32(f) == stream }

// replyTo returns the stream that a SYN_REPLY accepts, or 0 for other frames.
func (f frame) replyTo() uint32 {
	if f.isData() || spdy.ControlFrameType(binary.BigEndian.Uint16(f[2:])) != spdy.TypeSynReply || len(f) < frameHeaderSize+4 {
		return 0
	}
	return binary.BigEndian.Uint32(f[frameHeaderSize:])
}

func dataFrame(stream uint32, data string) []byte {
	f := binary.BigEndian.AppendUint32(nil, stream)
	return append(binary.BigEndian.AppendUint32(f, uint32(len(data))), data...)
}

// maxOpening bounds the control frames that are kept to identify streams.
const maxOpening = 4 << 10

// sentFrames follows the frames that a client sends.
type sentFrames struct {
	header  frame
	left    int // of the current frame's payload
	opening []byte

	stdin    uint32
	searched int   // length of opening at the last search for stdin
	notStdin int64 // data on other streams
}

// scan consumes the next bytes and reports whether they include stream data.
func (s *sentFrames) scan(p []byte) (data bool) {
	for len(p) > 0 {
		if missing := frameHeaderSize - len(s.header); missing > 0 {
			n := min(missing, len(p))
			s.header, p = append(s.header, p[:n]...), p[n:]
			if n < missing {
				break
			}
			s.left = s.header.size() - frameHeaderSize
			s.keep(s.header)
			s.count()
		}
		n := min(s.left, len(p))
		s.keep(p[:n])
		data = data || s.header.isData()
		if s.left, p = s.left-n, p[n:]; s.left == 0 {
			s.header = s.header[:0]
		}
	}
	return data
}

func (s *sentFrames) keep(p []byte) {
	if !s.header.isData() {
		s.opening = append(s.opening, p[:min(len(p), maxOpening-len(s.opening))]...)
	}
}

func (s *sentFrames) count() {
	if !s.header.isData() {
		return
	}
	if s.stdin == 0 && s.searched < len(s.opening) {
		s.stdin, s.searched = s.stream(corev1.StreamTypeStdin), len(s.opening)
	}
	if !s.header.isDataOf(s.stdin) {
		s.notStdin += int64(s.left)
	}
}

// errorStream is the stream for the command's status.
func (s *sentFrames) errorStream() uint32 { return s.stream(corev1.StreamTypeError) }

// stream returns the first stream of a type, or 0 if none was opened yet.
func (s *sentFrames) stream(kind string) uint32 {
	var last spdy.StreamId
	framer, err := spdy.NewFramer(io.Discard, bytes.NewReader(s.opening))
	for err == nil {
		var f spdy.Frame
		f, err = framer.ReadFrame()
		if syn, ok := f.(*spdy.SynStreamFrame); ok && syn.StreamId > last {
			if last = syn.StreamId; syn.Headers.Get(corev1.StreamType) == kind {
				return uint32(last)
			}
		}
	}
	return 0
}
