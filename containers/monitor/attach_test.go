package monitor

import (
	"strings"
	"testing"
	"time"
)

// pacedWriter counts bytes. It calls first before it takes any, and pauses in each write.
type pacedWriter struct {
	first func()
	pause time.Duration
	n     int
}

func (w *pacedWriter) Write(p []byte) (int, error) {
	if w.n == 0 && w.first != nil {
		w.first()
	}
	time.Sleep(w.pause)
	w.n += len(p)
	return len(p), nil
}

func TestSlowClientGetsBothStreams(t *testing.T) {
	const size = 2000000
	f := start(t, "read go; head -c 2000000 /dev/zero >&2 & head -c 2000000 /dev/zero; wait", func(c *Config) { c.Stdin = true })
	out, errOut := &pacedWriter{pause: time.Millisecond}, &pacedWriter{pause: time.Millisecond}
	unread := strings.NewReader(strings.Repeat("\n", 1<<20))
	if err := Attach(f.cfg.Dir, unread, out, errOut, nil); err != nil || out.n != size || errOut.n != size {
		t.Errorf("got %d and %d of %d bytes: %v", out.n, errOut.n, size, err)
	}
}

func TestEndOfInputDetaches(t *testing.T) {
	t.Parallel()
	f := start(t, "exec cat", func(c *Config) { c.Stdin = true })
	if err := AttachUntilEOF(f.cfg.Dir, strings.NewReader("one\n"), nil, nil, nil); err != nil {
		t.Fatal(err)
	}
	await(t, func() error { return wantLines(f, "stdout F one") })
	if err := Signal(f.cfg.Dir, 0); err != nil {
		t.Errorf("the container did not keep running: %v", err)
	}
}
