package logfile

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"
)

const (
	followEvery = 200 * time.Millisecond
	// maxLine is where longer lines are split.
	maxLine = 1 << 20
)

// Source is a log, and the text to print before each of its lines.
type Source struct{ Path, Prefix string }

// Print writes the last tail lines of each log and its backups, or all lines if tail is negative.
// With follow, it then writes new lines until ctx is done. A missing log counts as empty.
func Print(ctx context.Context, w io.Writer, logs []Source, tail int, follow bool) error {
	out := bufio.NewWriter(w) // Flush reports write errors
	var readers []*reader
	for _, s := range logs {
		r := &reader{path: s.Path, in: bufio.NewReader(nil), emit: func(line string) { _, _ = out.WriteString(s.Prefix + line + "\n") }}
		defer r.close()
		if err := r.history(tail, follow); err != nil {
			return err
		}
		readers = append(readers, r)
	}
	for out.Flush() == nil && follow && sleep(ctx, followEvery) {
		for _, r := range readers {
			if err := r.read(r.path); err != nil {
				return err
			}
		}
	}
	return out.Flush()
}

type reader struct {
	path    string
	emit    func(line string)
	file    *os.File
	in      *bufio.Reader
	offset  int64
	partial []byte
}

func (r *reader) history(tail int, follow bool) error {
	var last []string
	emit := r.emit
	if tail >= 0 {
		r.emit = func(line string) { last = append(last, line)[max(0, len(last)+1-tail):] }
	}
	for n := backups; n >= 0; n-- {
		if err := r.read(generation(r.path, n)); err != nil {
			return err
		}
	}
	if !follow {
		r.endLine()
	}
	r.emit = emit
	for _, line := range last {
		emit(line)
	}
	return nil
}

// read emits the rest of the open file, and continues with the file at path if that is another.
func (r *reader) read(path string) error {
	next, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return r.drain()
	}
	if err != nil {
		return err
	}
	info, err := next.Stat()
	// Until the new file has content, the process may still be writing to the old one.
	unchanged := err != nil || info.Size() == 0 || r.file != nil && isAt(r.file, path) && info.Size() >= r.offset
	if err = errors.Join(err, r.drain()); err != nil || unchanged {
		return errors.Join(err, next.Close())
	}
	r.endLine()
	r.close()
	r.file, r.offset = next, 0
	r.in.Reset(next)
	return r.drain()
}

func (r *reader) drain() error {
	for r.file != nil {
		chunk, err := r.in.ReadSlice('\n')
		r.offset += int64(len(chunk))
		r.partial = append(r.partial, chunk...)
		switch {
		case err == nil || len(r.partial) >= maxLine:
			r.endLine()
		case err == io.EOF:
			return nil
		case err != bufio.ErrBufferFull:
			return err
		}
	}
	return nil
}

func (r *reader) endLine() {
	if len(r.partial) > 0 {
		r.emit(strings.TrimSuffix(string(r.partial), "\n"))
		r.partial = r.partial[:0]
	}
}

func (r *reader) close() {
	if r.file != nil {
		_ = r.file.Close() // read-only
	}
}
