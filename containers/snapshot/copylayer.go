package snapshot

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/opencontainers/go-digest"
	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/containers/internal/diskspace"
)

// CopyFrom adds a layer of another layer directory, which may be in use. Files are copied, not
// linked, because containers see link counts.
func (l *Layers) CopyFrom(ctx context.Context, root string, chain digest.Digest) error {
	release, err := l.acquire(ctx, chain)
	if err != nil {
		return err
	}
	defer release()
	if _, err := l.Get(chain); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	tmp, err := os.MkdirTemp(l.root, ".copy-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	// A layer is renamed before it is deleted, so a concurrent deletion fails the copy.
	if err := (layerCopy{diskspace.NewGuard(tmp), map[uint64]string{}}).children(ctx, filepath.Join(root, chain.Encoded()), tmp); err != nil {
		return err
	}
	if err := syncFS(tmp); err != nil {
		return err
	}
	return os.Rename(tmp, l.dir(chain))
}

// layerCopy is one copy in progress.
type layerCopy struct {
	space *diskspace.Guard
	// first maps each inode with several links to its first copy.
	first map[uint64]string
}

func (c layerCopy) children(ctx context.Context, from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	dir, err := os.Open(to)
	if err != nil {
		return err
	}
	defer dir.Close()
	for _, e := range entries {
		if err := c.entry(ctx, filepath.Join(from, e.Name()), dir); err != nil {
			return err
		}
	}
	return nil
}

func (c layerCopy) entry(ctx context.Context, from string, dir *os.File) (err error) {
	var st unix.Stat_t
	if err := errors.Join(ctx.Err(), unix.Lstat(from, &st)); err != nil {
		return err
	}
	base, kind := filepath.Base(from), st.Mode&unix.S_IFMT
	to := filepath.Join(dir.Name(), base)
	if kind != unix.S_IFDIR && st.Nlink > 1 {
		if first, ok := c.first[st.Ino]; ok {
			return os.Link(first, to)
		}
		c.first[st.Ino] = to
	}
	switch kind {
	case unix.S_IFREG, unix.S_IFLNK:
		_, err = copyUp(c.space, from, int(dir.Fd()), base)
		return err
	case unix.S_IFDIR:
		if err = os.Mkdir(to, 0o700); err == nil {
			err = errors.Join(c.children(ctx, from, to), copyOpaque(from, to))
		}
	default: // includes whiteouts
		err = unix.Mknod(to, st.Mode, int(st.Rdev))
	}
	if err != nil {
		return err
	}
	return copyAttributes(from, int(dir.Fd()), base)
}

func copyOpaque(from, to string) error {
	const name = "trusted.overlay.opaque"
	value := make([]byte, 1)
	if _, err := unix.Lgetxattr(from, name, value); errors.Is(err, unix.ENODATA) {
		return nil
	} else if err != nil {
		return err
	}
	return unix.Lsetxattr(to, name, value, 0)
}
