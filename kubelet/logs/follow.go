package logs

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"
)

var errBehind = errors.New("the log was rotated faster than it was read, so lines may be missing")

// segment is one file of a log: the current one or a rotated one.
type segment struct {
	io.Reader
	file       *os.File
	compressed bool
}

// openRotated opens a rotated file, which may have been compressed since it was listed.
func openRotated(path string) (*segment, error) {
	path = strings.TrimSuffix(path, ".gz")
	f, err := os.Open(path)
	if err == nil {
		return &segment{Reader: f, file: f}, nil
	}
	if f, err = os.Open(path + ".gz"); err != nil {
		return nil, err
	}
	z, err := gzip.NewReader(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &segment{Reader: z, file: f, compressed: true}, nil
}

// openCurrent opens the file that the runtime writes to. In the middle of a rotation that is the
// newest rotated one.
func openCurrent(path string) (*os.File, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		if old, _ := rotated(path); len(old) > 0 && !strings.HasSuffix(old[len(old)-1], ".gz") {
			return os.Open(old[len(old)-1])
		}
	}
	return f, err
}

// head identifies a file across renaming and compression: it starts with a time in nanoseconds.
func (s *segment) head() ([]byte, error) {
	var r io.Reader = io.NewSectionReader(s.file, 0, 1<<20)
	if s.compressed {
		var err error
		if r, err = gzip.NewReader(r); err != nil {
			return nil, err
		}
	}
	return io.ReadAll(io.LimitReader(r, 256))
}

// follower reads a log through all its rotations until the container has stopped.
type follower struct {
	ctx     context.Context
	path    string
	running func(context.Context) (bool, error)
	events  <-chan fsnotify.Event // nil: poll
	current *segment
	stopped bool
}

func (f *follower) Read(p []byte) (int, error) {
	for {
		// Checked before reading: once the file is replaced, nothing more is written to it.
		replaced, err := f.replaced()
		if err != nil {
			return 0, err
		}
		n, err := f.current.Read(p)
		switch {
		case n > 0:
			return n, nil
		case !errors.Is(err, io.EOF):
		case replaced:
			err = f.advance()
		case !f.stopped:
			err = f.wait()
		}
		if err != nil {
			return 0, err
		}
	}
}

// replaced reports whether a newer file exists. It rewinds a file that was truncated in place.
func (f *follower) replaced() (bool, error) {
	latest, err := os.Stat(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return f.current.compressed, nil
	}
	if err != nil {
		return false, err
	}
	mine, err := f.current.file.Stat()
	if err != nil || !os.SameFile(latest, mine) {
		return true, err
	}
	at, err := f.current.file.Seek(0, io.SeekCurrent)
	if err == nil && mine.Size() < at {
		_, err = f.current.file.Seek(0, io.SeekStart)
	}
	return false, err
}

// advance moves to the next file. A slow reader may be several rotations behind.
func (f *follower) advance() error {
	// Opened before the listing, so that a rotation in between skips nothing.
	latest, err := openCurrent(f.path)
	if err != nil {
		return err
	}
	next := &segment{Reader: latest, file: latest}
	defer func() { _ = next.file.Close() }()
	mine, err := f.current.head()
	if err != nil {
		return err
	}
	old, err := rotated(f.path)
	if err != nil {
		return err
	}
	found := len(old) == 0 || len(mine) == 0 // another program rotates this log
	for _, name := range slices.Backward(old) {
		if found {
			break
		}
		s, err := openRotated(name)
		if err != nil {
			return fmt.Errorf("%w: %v", errBehind, err)
		}
		head, err := s.head()
		if found = bytes.Equal(head, mine); !found {
			next, s = s, next
		}
		if err := errors.Join(err, s.file.Close()); err != nil {
			return err
		}
	}
	if !found {
		return errBehind
	}
	f.current, next = next, f.current
	return nil
}

// wait returns when there may be more to read.
func (f *follower) wait() error {
	if f.running != nil {
		running, err := f.running(f.ctx)
		if err != nil {
			return fmt.Errorf("check whether the container is running: %w", err)
		}
		if f.stopped = !running; f.stopped {
			return nil // its last output may have arrived since the last read
		}
	}
	select {
	case <-f.ctx.Done():
	case <-f.events:
	case <-time.After(time.Second):
	}
	return f.ctx.Err()
}
