package snapshot

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/go-digest"
	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/internal/fstree"
	"github.com/skiff-k8s/skiff/internal/osthread"
)

// maxOptions is what mount(2) takes as options: one page, with its final zero.
const maxOptions = 4095

// Mount stacks the layers (lowest first) at target. With a writable directory
// the stack has an upper layer there; without one it is read-only. Mounting
// what is mounted already is no error.
func (l *Layers) Mount(chain []digest.Digest, writable, target string) error {
	if mounted, err := IsMountPoint(target); err != nil || mounted {
		return err
	}
	// Relative to the layers' directory: options must fit into a page.
	lower := make([]string, 0, len(chain))
	for i := len(chain) - 1; i >= 0; i-- {
		lower = append(lower, filepath.Join(chain[i].Encoded(), "fs"))
	}
	if writable == "" && len(lower) == 1 {
		// overlayfs without an upper wants two layers at least.
		if err := os.MkdirAll(target, 0o755); err != nil {
			return fmt.Errorf("create mount point: %w", err)
		}
		return l.bind(filepath.Join(l.root, lower[0]), target)
	}
	return mountOverlay(l.root, lower, writable, target)
}

// mountOverlay stacks directories of root, nearest first.
func mountOverlay(root string, lower []string, writable, target string) error {
	if len(lower) == 0 {
		return errors.New("an image without layers cannot be mounted")
	}
	if err := os.MkdirAll(target, 0o755); err != nil {
		return fmt.Errorf("create mount point: %w", err)
	}
	dirs, flags := slices.Clone(lower), uintptr(0)
	if writable == "" {
		flags = unix.MS_RDONLY
	} else {
		upper, work := filepath.Join(writable, "upper"), filepath.Join(writable, "work")
		for _, dir := range []string{upper, work} {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return fmt.Errorf("create writable layer: %w", err)
			}
		}
		if err := copyRootAttributes(filepath.Join(root, lower[0]), upper); err != nil {
			return err
		}
		dirs = append(dirs, upper, work)
	}
	options := overlayOptions(dirs, len(lower))
	if len(options) > maxOptions || strings.ContainsAny(writable, `,:\`) {
		// File descriptor numbers are short and contain no separators.
		for i, dir := range dirs {
			if i < len(lower) {
				dir = filepath.Join(root, dir)
			}
			fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
			if err != nil {
				return fmt.Errorf("open layer %s: %w", dir, err)
			}
			defer unix.Close(fd)
			dirs[i] = strconv.Itoa(fd)
		}
		root, options = "/proc/self/fd", overlayOptions(dirs, len(lower))
	}
	if len(options) > maxOptions {
		return fmt.Errorf("cannot mount %d layers: rebuild the image with fewer layers", len(lower))
	}
	return inDirectory(root, func() error {
		if err := unix.Mount("overlay", target, "overlay", flags, options); err != nil {
			return fmt.Errorf("mount overlay at %s: %w", target, err)
		}
		return nil
	})
}

// overlayOptions takes the lower directories, followed by the upper and work directories if any.
func overlayOptions(dirs []string, lower int) string {
	options := "lowerdir=" + strings.Join(dirs[:lower], ":")
	if len(dirs) > lower {
		options += ",upperdir=" + dirs[lower] + ",workdir=" + dirs[lower+1]
	}
	return options
}

func (l *Layers) bind(source, target string) error {
	if err := unix.Mount(source, target, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("bind layer at %s: %w", target, err)
	}
	if err := unix.Mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
		return errors.Join(fmt.Errorf("make %s read-only: %w", target, err), unix.Unmount(target, unix.MNT_DETACH))
	}
	return nil
}

// copyRootAttributes gives the upper layer's root the image's owner and mode:
// the root of an overlay is the upper directory.
func copyRootAttributes(from, to string) error {
	dir, err := unix.Open(filepath.Dir(to), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", filepath.Dir(to), err)
	}
	defer func() { _ = unix.Close(dir) }()
	return copyAttributes(from, dir, filepath.Base(to))
}

// inDirectory runs f on a thread of its own whose working directory is dir.
func inDirectory(dir string, f func() error) error {
	done := make(chan error, 1)
	osthread.Go(func() {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			done <- fmt.Errorf("unshare working directory: %w", err)
			return
		}
		if err := unix.Chdir(dir); err != nil {
			done <- fmt.Errorf("enter %s: %w", dir, err)
			return
		}
		done <- f()
	})
	return <-done
}

// Unmount takes the mount at target away, with all that is stacked on it.
// Nothing mounted, or nothing there, is no error.
func Unmount(target string) error {
	for {
		err := unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		switch {
		case err == nil:
			continue
		case errors.Is(err, unix.EINVAL), errors.Is(err, unix.ENOENT):
			return nil
		}
		return fmt.Errorf("unmount %s: %w", target, err)
	}
}

// IsMountPoint says whether something is mounted at the path itself.
func IsMountPoint(path string) (bool, error) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, 0, &st)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("stat %s: %w", path, err)
	}
	return st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, nil
}

// Usage counts the bytes on disk and inodes under a directory, each inode once.
func Usage(dir string) (bytes, inodes uint64, err error) {
	return fstree.Usage(dir)
}
