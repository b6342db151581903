package container

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/containers/internal/diskspace"
	"github.com/skiff-k8s/skiff/internal/fstree"
)

// CopyVolume fills dir, which it makes, with what the image has at path inside
// rootfs: the initial content of a volume that the image declares. A path that
// the image lacks gives an empty directory.
func CopyVolume(rootfs, path, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("create volume: %w", err)
	}
	if err := os.Chmod(dir, 0o755); err != nil { // whatever the umask is
		return fmt.Errorf("create volume: %w", err)
	}
	from, err := fstree.Resolve(rootfs, path+"/", fstree.InRoot)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open volume %s of the image: %w", path, err)
	}
	defer from.Close()
	space := diskspace.NewGuard(dir)
	err = fstree.Walk(fstree.ProcPath(from), func(e *fstree.Entry) error {
		return copyEntry(space, e, filepath.Join(dir, filepath.Join(e.Names...)))
	})
	if err != nil {
		return fmt.Errorf("copy volume %s of the image: %w", path, err)
	}
	return nil
}

func copyEntry(space *diskspace.Guard, e *fstree.Entry, to string) error {
	if err := space.AddEntry(); err != nil {
		return err
	}
	st := &e.Stat
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		if err := os.Mkdir(to, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	case unix.S_IFLNK:
		var target [unix.PathMax]byte
		n, err := unix.Readlinkat(int(e.Handle.Fd()), "", target[:])
		if err != nil {
			return err
		}
		if err := os.Symlink(string(target[:n]), to); err != nil {
			return err
		}
		return os.Lchown(to, int(st.Uid), int(st.Gid))
	case unix.S_IFREG:
		if err := copyFile(space, fstree.ProcPath(e.Handle), to); err != nil {
			return err
		}
	default:
		return nil // devices and sockets are no content
	}
	if err := os.Lchown(to, int(st.Uid), int(st.Gid)); err != nil {
		return err
	}
	return unix.Chmod(to, st.Mode&0o7777)
}

func copyFile(space *diskspace.Guard, from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = space.Copy(out, in)
	if cerr := out.Close(); err == nil {
		err = cerr
	}
	return err
}
