// Package logfile rotates and reads the logs of skiff's own processes.
//
// A process writes its log through file descriptors 1 and 2, so that the Go runtime's crash
// reports reach it too. Rotation therefore replaces descriptors instead of wrapping a writer.
package logfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxSize    = 10 << 20
	backups    = 3
	checkEvery = 2 * time.Second
)

// generation returns the path of the nth newest backup, or of the log itself for 0.
func generation(path string, n int) string {
	if n == 0 {
		return path
	}
	return path + "." + strconv.Itoa(n)
}

// Open opens a log for appending, after rotating it if it is full. Only its owner can read it.
func Open(path string) (*os.File, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
		if err := os.Chmod(path, 0o600); err != nil {
			return nil, err
		}
		for n := backups; n > 0 && info.Size() >= maxSize; n-- {
			if err := os.Rename(generation(path, n-1), generation(path, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
	}
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
}

// Rotate limits the size of this process's log until stop is called. It does nothing unless
// standard error is the file at path.
func Rotate(path string) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	if !isAt(os.Stderr, path) {
		return stop
	}
	go func() {
		for failing := false; sleep(ctx, checkEvery); {
			err := reopen(path, os.Stderr, os.Stdout)
			if err != nil && !failing {
				fmt.Fprintln(os.Stderr, "failed to rotate the log:", err)
			}
			failing = err != nil
		}
	}()
	return stop
}

// reopen points outputs at a new log if theirs is full, or was moved or deleted.
func reopen(path string, outputs ...*os.File) error {
	if info, err := outputs[0].Stat(); err != nil || info.Size() < maxSize && isAt(outputs[0], path) {
		return err
	}
	f, err := Open(path)
	if err != nil {
		return err
	}
	for _, out := range outputs {
		err = errors.Join(err, unix.Dup3(int(f.Fd()), int(out.Fd()), 0))
	}
	return errors.Join(err, f.Close())
}

func isAt(f *os.File, path string) bool {
	open, openErr := f.Stat()
	named, namedErr := os.Stat(path)
	return openErr == nil && namedErr == nil && os.SameFile(open, named)
}

// sleep returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
