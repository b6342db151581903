package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// holder returns the process that holds a lock, or nil if the lock is free. The PID in the file is
// not proof: it can be the previous holder's, or belong to another PID namespace. The result is a
// pidfd, so a signal cannot reach a later process with the same PID.
func holder(ctx context.Context, lock string, patience time.Duration) (*os.Process, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		pid, err := Running(lock)
		if err != nil || pid == 0 {
			return nil, err
		}
		p, err := os.FindProcess(pid)
		if err != nil {
			return nil, fmt.Errorf("find pid %d: %w", pid, err)
		}
		open, err := hasOpen(pid, lock)
		if open {
			return p, nil
		}
		if err = errors.Join(err, p.Release()); err != nil {
			return nil, fmt.Errorf("inspect pid %d: %w", pid, err)
		}
		select {
		case <-time.After(pause): // the holder may be starting or exiting
		case <-ctx.Done():
			return nil, fmt.Errorf("%s is locked, but not by pid %d, which it names; if skiff runs in a container, run this command there", lock, pid)
		}
	}
}

func hasOpen(pid int, path string) (bool, error) {
	want, err := os.Stat(path)
	if err != nil {
		return false, err
	}
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	fds, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrPermission) { // any other error means that the process is gone
		return false, err
	}
	return slices.ContainsFunc(fds, func(fd os.DirEntry) bool {
		info, err := os.Stat(filepath.Join(dir, fd.Name()))
		return err == nil && os.SameFile(info, want)
	}), nil
}
