// Package imagesource turns an argument of skiff image load into a path that the nodes' runtimes,
// which are other processes, can read any number of times.
package imagesource

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

// Open returns the path of an archive or layout for source: a file, a directory, a pipe, - for
// stdin, or the name of a Docker or Podman image. Streams are copied to a file in spoolDir, which
// release deletes.
func Open(ctx context.Context, source string, stdin io.Reader, spoolDir string) (path string, release func(), err error) {
	var fill func(*os.File) error
	switch info, err := os.Stat(source); {
	case source == "-":
		source, fill = "standard input", func(f *os.File) error { return spool(f, stdin) }
	case isImageName(source) && (errors.Is(err, fs.ErrNotExist) || err == nil && !holdsImages(source, info)):
		fill = func(f *os.File) error { return export(ctx, f, source) }
	case err != nil:
		return "", nil, err
	default:
		// Links such as /dev/stdin mean something else in another process.
		if path, err := filepath.EvalSymlinks(source); err == nil && (info.IsDir() || info.Mode().IsRegular()) {
			return path, func() {}, nil
		}
		fill = func(f *os.File) error {
			in, err := os.Open(source)
			if err != nil {
				return err
			}
			defer in.Close()
			return spool(f, in)
		}
	}
	f, err := os.CreateTemp(spoolDir, atomicfile.TempPrefix+"image-")
	if err != nil {
		return "", nil, err
	}
	release = func() { _, _ = f.Close(), os.Remove(f.Name()) }
	done := make(chan error, 1)
	go func() { done <- fill(f) }() // a blocked read cannot be canceled
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		release()
		return "", nil, fmt.Errorf("%s: %w", source, err)
	}
	return f.Name(), release, nil
}

// holdsImages is false for a source directory that merely has the same name as its image.
func holdsImages(path string, info fs.FileInfo) bool {
	_, err := os.Stat(filepath.Join(path, "index.json"))
	return !info.IsDir() || !errors.Is(err, fs.ErrNotExist)
}

var errEmpty = errors.New("no data was received")

// spool copies an archive to f. It leaves half of the free space for unpacking and for etcd.
func spool(f *os.File, r io.Reader) error {
	if in, ok := r.(*os.File); ok {
		if _, err := unix.IoctlGetTermios(int(in.Fd()), unix.TCGETS); err == nil {
			return errors.New("is a terminal; pipe an archive to it: docker save IMAGE | skiff image load -")
		}
	}
	in := bufio.NewReader(r)
	switch head, err := in.Peek(512); {
	case err != nil && err != io.EOF:
		return err
	case len(head) == 0:
		return errEmpty
	case !isArchive(head):
		return errors.New("not a tar archive, plain or compressed with gzip or zstd")
	}
	var st unix.Statfs_t
	if err := unix.Statfs(f.Name(), &st); err != nil {
		return err
	}
	limit := int64(st.Bavail) * int64(st.Bsize) / 2
	n, err := io.Copy(f, io.LimitReader(in, limit+1))
	if n > limit {
		return fmt.Errorf("the archive exceeds %d MiB, half of the free space in %s", limit>>20, filepath.Dir(f.Name()))
	}
	return err
}

func isArchive(head []byte) bool {
	at := func(offset int, magic string) bool {
		return bytes.HasPrefix(head[min(offset, len(head)):], []byte(magic))
	}
	const tar, gzip, zstd, zstdSkippable = "ustar", "\x1f\x8b", "\x28\xb5\x2f\xfd", "\x2a\x4d\x18"
	return at(257, tar) || at(0, gzip) || at(0, zstd) || at(1, zstdSkippable)
}
