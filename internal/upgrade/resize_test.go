package upgrade

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/iotest"

	"github.com/moby/spdystream/spdy"
)

func TestOnlyResizeDataIsLimited(t *testing.T) {
	for channel, kind := range map[byte]string{0: "stdin", 4: "resize", '4': "resize"} {
		ping := []byte{0x89, 0x80, 1, 2, 3, 4}
		message := append(binary.BigEndian.AppendUint16(append(ping, 0x82, 0x80|126), 50001), 7, 7, 7, 7, channel^7)
		message = append(message, make([]byte, 50000)...)
		_, err := io.Copy(io.Discard, &resizeLimiter{in: bytes.NewReader(bytes.Repeat(message, 100))})
		if errors.Is(err, errResize) != (kind == "resize") {
			t.Errorf("WebSocket channel %d: %v", channel, err)
		}

		var wire bytes.Buffer
		framer, err := spdy.NewFramer(&wire, nil)
		if err == nil {
			err = framer.WriteFrame(&spdy.SynStreamFrame{StreamId: 3, Headers: http.Header{"Streamtype": {kind}}})
		}
		if err != nil {
			t.Fatal(err)
		}
		var s sentFrames
		if s.scan(append(wire.Bytes(), dataFrame(3, "data")...)); (s.notStdin > 0) != (kind == "resize") {
			t.Errorf("SPDY stream %s: counted %d bytes", kind, s.notStdin)
		}
	}
}

func FuzzResizeLimiter(f *testing.F) {
	f.Add([]byte{0x82, 0x82, 0, 0, 0, 0, 4, '{', 0x82, 0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, raw []byte) {
		l := &resizeLimiter{in: iotest.OneByteReader(bytes.NewReader(raw))}
		if got, err := io.ReadAll(l); err == nil && !bytes.Equal(got, raw) || len(l.start) > 14 {
			t.Errorf("got %x, holding %d bytes", got, len(l.start))
		}
	})
}
