// Package fstree reads directory trees whose content a pod or an image controls and may change at
// any time. The kernel confines every lookup to the tree, devices and FIFOs are never opened, and
// memory use does not grow with the number of files.
package fstree

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// ErrNotRegular reports a directory, device, FIFO or socket where a regular file is required.
var ErrNotRegular = errors.New("not a regular file")

// Scope is how a lookup treats symbolic links that point out of the tree.
type Scope uint64

const (
	// InRoot resolves them as if the tree were the root directory.
	InRoot Scope = unix.RESOLVE_IN_ROOT
	// Beneath rejects them.
	Beneath Scope = unix.RESOLVE_BENEATH
)

// The kernel aborts a confined lookup of ".." when any rename or mount on the host races with it.
const lookupAttempts = 128

// Resolve returns an O_PATH handle for name in the tree at root. The handle pins the file without
// opening it; ProcPath names it for other system calls.
func Resolve(root, name string, scope Scope) (*os.File, error) {
	dir, err := unix.Open(root, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: root, Err: err}
	}
	defer unix.Close(dir)
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: uint64(scope) | unix.RESOLVE_NO_MAGICLINKS}
	for range lookupAttempts {
		var fd int
		if fd, err = unix.Openat2(dir, name, how); err == nil {
			return os.NewFile(uintptr(fd), name), nil
		}
		if !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EINTR) {
			break
		}
	}
	if errors.Is(err, unix.EXDEV) {
		err = fmt.Errorf("path escapes from %s", root)
	}
	return nil, &fs.PathError{Op: "open", Path: name, Err: err}
}

// ProcPath is a path that refers to exactly the file of f for as long as f is open.
func ProcPath(f *os.File) string { return "/proc/self/fd/" + strconv.Itoa(int(f.Fd())) }

// Open opens a regular file for reading, resolving name as if root were the root directory.
func Open(root, name string) (*os.File, error) {
	handle, err := Resolve(root, name, InRoot)
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	info, err := handle.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, &fs.PathError{Op: "open", Path: name, Err: ErrNotRegular}
	}
	// Without O_NONBLOCK, the holder of a file lease could delay the open.
	return os.OpenFile(ProcPath(handle), os.O_RDONLY|unix.O_NONBLOCK, 0)
}

// ReadFile reads a file as Open finds it. A file of more than limit bytes is an error.
func ReadFile(root, name string, limit int64) ([]byte, error) {
	f, err := Open(root, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("%s exceeds the limit of %d bytes", name, limit)
	}
	return data, nil
}
