package fstree

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

const (
	maxDepth  = 1024 // each level holds two file descriptors and a batch of names
	batchSize = 32
)

var errTooDeep = fmt.Errorf("directories are nested more than %d levels deep", maxDepth)

// Entry is a file that Walk visits. It is valid only during the visit.
type Entry struct {
	// Names are the path elements from the root to the file.
	Names []string
	// Handle is an O_PATH handle of the file, or of the symbolic link itself.
	Handle *os.File
	Stat   unix.Stat_t
}

// Walk visits root and everything below it, parents first. Below root it follows no symbolic
// link, and it skips mount points and files that are removed during the walk.
func Walk(root string, visit func(*Entry) error) error {
	handle, err := os.OpenFile(root, unix.O_PATH, 0)
	if err != nil {
		return err
	}
	return walk(handle, nil, visit)
}

func walk(handle *os.File, names []string, visit func(*Entry) error) error {
	defer handle.Close()
	if len(names) > maxDepth {
		return errTooDeep
	}
	e := Entry{Names: names, Handle: handle}
	if err := unix.Fstat(int(handle.Fd()), &e.Stat); err != nil {
		return &fs.PathError{Op: "stat", Path: handle.Name(), Err: err}
	}
	if err := visit(&e); err != nil || e.Stat.Mode&unix.S_IFMT != unix.S_IFDIR {
		return err
	}
	dir, err := os.Open(ProcPath(handle))
	if err != nil {
		return err
	}
	defer dir.Close()
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_XDEV}
	for {
		batch, err := dir.Readdirnames(batchSize)
		if errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, name := range batch {
			fd, err := unix.Openat2(int(handle.Fd()), name, how)
			if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EXDEV) {
				continue
			}
			if err != nil {
				return &fs.PathError{Op: "open", Path: name, Err: err}
			}
			if err := walk(os.NewFile(uintptr(fd), name), append(names, name), visit); err != nil {
				return err
			}
		}
	}
}

// Usage returns the disk space and inodes that a tree occupies; a missing tree occupies none. A
// tree that is too deep to measure is charged everything in use on its file system, so that
// nesting cannot hide data from a limit.
func Usage(root string) (bytes, inodes uint64, err error) {
	var blocks, files float64
	err = Walk(root, func(e *Entry) error {
		// Each hard link carries its share of the file, which needs no set of inodes seen.
		share := 1.0
		if e.Stat.Mode&unix.S_IFMT != unix.S_IFDIR && e.Stat.Nlink > 1 {
			share /= float64(e.Stat.Nlink)
		}
		blocks += share * float64(e.Stat.Blocks)
		files += share
		return nil
	})
	if errors.Is(err, errTooDeep) {
		var st unix.Statfs_t
		if err = unix.Statfs(root, &st); err == nil {
			return (st.Blocks - st.Bfree) * uint64(st.Bsize), st.Files - st.Ffree, nil
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, 0, fmt.Errorf("measure %s: %w", root, err)
	}
	return uint64(math.Round(blocks)) * 512, uint64(math.Round(files)), nil
}
