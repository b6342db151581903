package logs

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/fsnotify/fsnotify"
)

// Options say what to read.
type Options struct {
	Follow     bool
	Tail       *int64
	LimitBytes *int64
	Since      time.Time
	Timestamps bool
	// Running tells, while following, whether more can come; asked when the log's
	// end is reached.
	Running func(context.Context) (bool, error)
}

// Read copies a container's log. stdout and stderr may be the same writer, and nil
// to leave a stream out.
func Read(ctx context.Context, path string, o Options, stdout, stderr io.Writer) error {
	f, err := openCurrent(path)
	if err != nil {
		return fmt.Errorf("open container log: %w", err)
	}
	follow := &follower{ctx: ctx, path: path, running: o.Running, current: &segment{Reader: f, file: f}}
	defer func() { follow.current.file.Close() }()
	if o.Tail != nil {
		start, err := tailStart(f, *o.Tail)
		if err != nil {
			return fmt.Errorf("look for the last lines of %s: %w", path, err)
		}
		if _, err := f.Seek(start, io.SeekStart); err != nil {
			return fmt.Errorf("seek in container log: %w", err)
		}
	}
	w := &writer{o: o, stdout: stdout, stderr: stderr, left: -1}
	if o.LimitBytes != nil {
		w.left = *o.LimitBytes
	}

	if !o.Follow {
		return w.copy(ctx, f)
	}
	if watcher, err := fsnotify.NewWatcher(); err == nil {
		defer watcher.Close()
		// The directory: a rotated log is a new file of the same name.
		if watcher.Add(filepath.Dir(path)) == nil {
			follow.events = watcher.Events
		}
	}
	return w.copy(ctx, follow)
}

// piece is how much of a record is processed at a time.
const piece = 64 << 10

// copy writes all records of a log, whatever their length, in constant memory.
func (w *writer) copy(ctx context.Context, log io.Reader) error {
	r := bufio.NewReaderSize(log, piece)
	var e Entry
	var valid, continued bool
	for {
		raw, err := r.ReadSlice('\n')
		more := errors.Is(err, bufio.ErrBufferFull)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !more && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read container log: %w", err)
		}
		if raw = bytes.TrimSuffix(raw, []byte{'\n'}); continued {
			e.Text = raw
		} else {
			var malformed error
			e, malformed = Parse(raw)
			valid = malformed == nil // a broken record does not hide the others
		}
		part := e
		part.Partial, continued = e.Partial || more, more
		if valid && w.entry(part) || errors.Is(err, io.EOF) {
			return nil
		}
	}
}

type writer struct {
	o              Options
	stdout, stderr io.Writer
	left           int64 // bytes; -1: no limit
	inLine         map[string]bool
}

// entry writes one record; true: the limit is reached.
func (w *writer) entry(e Entry) bool {
	if e.Time.Before(w.o.Since) {
		return false
	}
	out := w.stdout
	if e.Stream == "stderr" {
		out = w.stderr
	}
	if out == nil {
		return false
	}
	buf := make([]byte, 0, len(e.raw)+len(e.Text)+2)
	if w.o.Timestamps && !w.inLine[e.Stream] {
		buf = append(append(buf, e.raw...), ' ')
	}
	if w.inLine == nil {
		w.inLine = map[string]bool{}
	}
	w.inLine[e.Stream] = e.Partial
	buf = append(buf, e.Text...)
	if !e.Partial {
		buf = append(buf, '\n')
	}
	done := false
	if w.left >= 0 {
		if int64(len(buf)) >= w.left {
			buf, done = buf[:w.left], true
		}
		w.left -= int64(len(buf))
	}
	if _, err := out.Write(buf); err != nil {
		return true // the reader has gone
	}
	return done
}

// tailStart finds where the last n lines begin, reading backwards in blocks.
// Partial records count as the line that they belong to only once.
func tailStart(f io.ReadSeeker, n int64) (int64, error) {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	if n <= 0 {
		return size, nil
	}
	// Each block overlaps the next, so that it holds the header of every record that starts in it.
	const block, overlap = 16 << 10, 128
	buf := make([]byte, block+overlap)
	next := size // where the following record starts
	for end := size; end > 0; end -= block {
		start := max(end-block, 0)
		if _, err := f.Seek(start, io.SeekStart); err != nil {
			return 0, err
		}
		b := buf[:min(end+overlap, size)-start]
		if _, err := io.ReadFull(f, b); err != nil {
			return 0, err
		}
		for i := int(end - start); i >= 0; i-- {
			if at := start + int64(i); at == size || at > 0 && (i == 0 || b[i-1] != '\n') {
				continue
			}
			header, _, _ := bytes.Cut(b[i:min(i+overlap, len(b))], []byte{'\n'})
			if e, _ := Parse(header); !e.Partial && next < size {
				if n--; n == 0 {
					return next, nil
				}
			}
			next = start + int64(i)
		}
	}
	return 0, nil
}

// Tail is the text of a log's last lines, as much of it as fits.
func Tail(path string, lines int64, limit int) string {
	b := lastBytes{limit: max(limit, 0)}
	if err := Read(context.Background(), path, Options{Tail: &lines}, &b, &b); err != nil {
		return fmt.Sprintf("Error on reading termination message from logs: %v", err)
	}
	return string(b.kept)
}

// lastBytes keeps the end of what is written to it.
type lastBytes struct {
	kept  []byte
	limit int
}

func (b *lastBytes) Write(p []byte) (int, error) {
	b.kept = append(b.kept, p[max(len(p)-b.limit, 0):]...)
	b.kept = b.kept[max(len(b.kept)-b.limit, 0):]
	return len(p), nil
}
