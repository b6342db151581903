package container

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/internal/panics"
)

// output copies a process's pipe or terminal to a writer of any speed.
type output struct {
	from *os.File
	done chan error
}

// copyOutput closes from when it is done, so a process whose client is gone gets SIGPIPE or SIGHUP.
func copyOutput(to io.Writer, from *os.File, writing *sync.Mutex) *output {
	if to == nil {
		to = io.Discard
	}
	o := &output{from: from, done: make(chan error, 1)}
	go func() {
		defer from.Close()
		o.done <- panics.Call(nil, "exec", func() error {
			_, err := io.Copy(lockedWriter{to, writing}, &drainReader{file: from, patience: drain})
			return err
		})
	}()
	return o
}

type lockedWriter struct {
	to io.Writer
	mu *sync.Mutex
}

func (w lockedWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(p)
}

// finishOutputs waits, after the process has exited, until all its output is delivered.
func finishOutputs(outputs ...*output) error {
	for _, o := range outputs {
		_ = o.from.SetReadDeadline(time.Unix(1, 0)) // fails if the copy is done
	}
	var first error
	for _, o := range outputs {
		if err := <-o.done; err != nil && first == nil {
			first = fmt.Errorf("deliver output: %w", err)
		}
	}
	return first
}

// maxBuffered is the largest pipe that an unprivileged process can have by default.
const maxBuffered = 1 << 20

// drainReader reads until the end of the file. A child of the process may hold the file open
// forever, so after the exit, which an expired deadline signals, it waits only for a limited time
// and then returns what is buffered. Time spent between reads is the client's and does not count.
type drainReader struct {
	file     *os.File
	exited   bool
	patience time.Duration
	flushed  int
}

func (r *drainReader) Read(p []byte) (n int, err error) {
	switch {
	case !r.exited:
		n, err = r.file.Read(p)
	case r.patience > 0:
		start := time.Now()
		if err = r.file.SetReadDeadline(start.Add(r.patience)); err == nil {
			n, err = r.file.Read(p)
		}
		r.patience -= time.Since(start)
	default:
		n, err = r.flush(p)
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		r.exited = true
		return r.Read(p)
	case errors.Is(err, unix.EIO): // a terminal's end of file
		return n, io.EOF
	}
	return n, err
}

// flush reads without waiting.
func (r *drainReader) flush(p []byte) (n int, err error) {
	if r.flushed >= maxBuffered {
		return 0, io.EOF
	}
	raw, err := r.file.SyscallConn()
	if err != nil {
		return 0, err
	}
	if cerr := raw.Control(func(fd uintptr) { n, err = unix.Read(int(fd), p) }); cerr != nil {
		return 0, cerr
	}
	if n == 0 || errors.Is(err, unix.EAGAIN) {
		return 0, io.EOF
	}
	if err != nil {
		return 0, err
	}
	r.flushed += n
	return n, nil
}
