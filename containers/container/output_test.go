package container

import (
	"io"
	"os"
	"testing"
	"time"
)

// The process has exited, its child holds the pipe open, and the time to wait for it is used up.
func TestBufferedOutputOutlastsTheDrainTime(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	const size = 4000
	if _, err := w.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	if err := r.SetReadDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(&drainReader{file: r, patience: time.Nanosecond}); err != nil || len(got) != size {
		t.Errorf("got %d of %d bytes: %v", len(got), size, err)
	}
}
