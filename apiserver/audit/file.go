package audit

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"

	"gopkg.in/natefinch/lumberjack.v2"
)

// file is the audit log. It is rotated under upstream's names: audit-2006-01-02T15-04-05.000.log
// beside audit.log, with .gz if compressed.
type file struct {
	mu  sync.Mutex
	out io.WriteCloser
}

const (
	// fileMode is that of new files: events tell who does what.
	fileMode = 0o600
	megabyte = 1 << 20
)

// openFile fails if the path is not writable. Only regular files are rotated.
func openFile(path string, c LogConfig) (*file, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	out, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, fileMode)
	if err != nil {
		return nil, err
	}
	info, err := out.Stat()
	if err != nil {
		return nil, errors.Join(err, out.Close())
	}
	if c.MaxSize == 0 || !info.Mode().IsRegular() {
		return &file{out: out}, nil
	}
	return &file{out: &lumberjack.Logger{Filename: path, MaxSize: c.MaxSize, MaxAge: c.MaxAge, MaxBackups: c.MaxBackups, Compress: c.Compress}}, out.Close()
}

// Write writes whole events, so that the lines of concurrent requests do not mix.
func (f *file) Write(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if l, ok := f.out.(*lumberjack.Logger); ok && len(b)/megabyte >= l.MaxSize {
		// lumberjack rejects a write larger than a file, which would lose the events.
		defer func(size int) { l.MaxSize = size }(l.MaxSize)
		l.MaxSize = len(b)/megabyte + 1
	}
	return f.out.Write(b)
}

// Close closes the file, but not standard output.
func (f *file) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.out == os.Stdout {
		return nil
	}
	return f.out.Close()
}
