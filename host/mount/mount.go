// Package mount is the seam to the kernel's mount table, as far as volumes need
// it, with a twin for tests. It knows no volume kinds.
package mount

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// Table changes and reads the mount table. Calls are safe for concurrent use and
// idempotent where they say so.
type Table interface {
	// Tmpfs mounts a tmpfs of at most size bytes (0: the kernel's default) on an
	// existing directory.
	Tmpfs(target string, size int64) error
	// Bind mounts source (a directory or file) on an existing target.
	Bind(source, target string, readOnly bool) error
	// Unmount takes away what is mounted on target; nothing there is no error.
	Unmount(target string) error
	// Under lists the mount points at and below dir, deepest first.
	Under(dir string) ([]string, error)
}

// Mounted tells whether something is mounted on exactly that path.
func Mounted(t Table, path string) (bool, error) {
	points, err := t.Under(path)
	if err != nil {
		return false, err
	}
	for _, p := range points {
		if p == path {
			return true, nil
		}
	}
	return false, nil
}

// Kernel is the mount table of this process's mount namespace.
type Kernel struct{}

// Tmpfs implements Table.
func (Kernel) Tmpfs(target string, size int64) error {
	opts := "mode=0777"
	if size > 0 {
		opts += ",size=" + strconv.FormatInt(size, 10)
	}
	if err := unix.Mount("tmpfs", target, "tmpfs", 0, opts); err != nil {
		return fmt.Errorf("mount tmpfs on %s: %w", target, err)
	}
	return nil
}

// Bind implements Table.
func (Kernel) Bind(source, target string, readOnly bool) error {
	if err := unix.Mount(source, target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("bind %s on %s: %w", source, target, err)
	}
	if readOnly {
		if err := unix.Mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
			return errors.Join(fmt.Errorf("remount %s read-only: %w", target, err), unix.Unmount(target, unix.MNT_DETACH))
		}
	}
	return nil
}

// Unmount implements Table. Busy mounts are detached: they vanish with their last user.
func (Kernel) Unmount(target string) error {
	err := unix.Unmount(target, unix.UMOUNT_NOFOLLOW)
	if errors.Is(err, unix.EBUSY) {
		err = unix.Unmount(target, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH)
	}
	if err == nil || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
		return nil
	}
	return fmt.Errorf("unmount %s: %w", target, err)
}

// Under implements Table. If dir leads through symbolic links, so do the results.
func (Kernel) Under(dir string) ([]string, error) {
	resolved, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("read the mount table: %w", err)
	}
	resolved = resolve(resolved)
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return nil, fmt.Errorf("read the mount table: %w", err)
	}
	defer f.Close()
	points, err := parse(f, resolved)
	for i, p := range points {
		points[i] = filepath.Join(dir, strings.TrimPrefix(p, resolved))
	}
	return points, err
}

// resolve follows the symbolic links in the accessible part of an absolute path.
func resolve(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if path == "/" {
		return path
	}
	return filepath.Join(resolve(filepath.Dir(path)), filepath.Base(path))
}

// maxLine is below the longest line that mountinfo accepts. Only the options of an overlay
// with hundreds of layers exceed it, and they are not needed.
const maxLine = 60 << 10

// parse returns the mount points at and below dir in a proc_pid_mountinfo(5) table.
func parse(r io.Reader, dir string) ([]string, error) {
	dir = filepath.Clean(dir)
	var table bytes.Buffer
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 4<<20)
	for lines.Scan() {
		table.Write(lines.Bytes()[:min(len(lines.Bytes()), maxLine)])
		table.WriteByte('\n')
	}
	mounts, err := mountinfo.GetMountsFromReader(&table, func(m *mountinfo.Info) (skip, stop bool) {
		return !within(m.Mountpoint, dir), false
	})
	if err = errors.Join(lines.Err(), err); err != nil {
		return nil, fmt.Errorf("read the mount table: %w", err)
	}
	var out []string
	for _, m := range mounts {
		out = append(out, m.Mountpoint)
	}
	sort.SliceStable(out, func(i, j int) bool { return len(out[i]) > len(out[j]) })
	return out, nil
}

// within reports whether path is dir or below it.
func within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}
