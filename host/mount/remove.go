package mount

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// UnmountAll unmounts everything at and below dir, and nothing elsewhere.
func UnmountAll(t Table, dir string) error {
	points, err := t.Under(dir)
	// One mount can hide another, which the next pass then reaches.
	for err == nil && len(points) > 0 {
		if _, kernel := t.(Kernel); kernel {
			if err := stopPropagation(points); err != nil {
				return err
			}
		}
		for _, p := range points {
			if err := t.Unmount(p); err != nil {
				return err
			}
		}
		before := len(points)
		if points, err = t.Under(dir); len(points) >= before {
			return fmt.Errorf("%s is still mounted", points[0])
		}
	}
	return err
}

// stopPropagation keeps unmounts from reaching the source of a recursive bind mount. If the
// source is shared, the kernel would unmount its submounts together with their copies.
func stopPropagation(points []string) error {
	for _, p := range points {
		if slices.ContainsFunc(points, func(parent string) bool { return parent != p && within(p, parent) }) {
			continue
		}
		err := unix.Mount("", p, "", unix.MS_SLAVE|unix.MS_REC, "")
		if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("stop mount propagation from %s: %w", p, err)
		}
	}
	return nil
}

// RemoveAll is like os.RemoveAll, but keeps mount points, their content and their parent
// directories. It returns the mount points that it kept.
func RemoveAll(path string) (kept []string, err error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		return nil, os.Remove(path)
	}
	points, err := Kernel{}.Under(path)
	if err != nil {
		return nil, err
	}
	return removeAround(filepath.Clean(path), points)
}

func removeAround(path string, points []string) (kept []string, err error) {
	if slices.Contains(points, path) {
		return []string{path}, nil
	}
	if !slices.ContainsFunc(points, func(p string) bool { return within(p, path) }) {
		return nil, os.RemoveAll(path)
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		below, removeErr := removeAround(filepath.Join(path, e.Name()), points)
		kept, err = append(kept, below...), errors.Join(err, removeErr)
	}
	return kept, err
}
