package snapshot

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/containers/internal/diskspace"
)

const (
	whiteoutPrefix = ".wh."
	whiteoutOpaque = ".wh..wh..opq"
	whiteoutMeta   = ".wh..wh." // aufs's own bookkeeping, of no meaning here
	paxXattr       = "SCHILY.xattr."
)

type usage struct{ size, inodes int64 }

// extractor writes one layer. Names are resolved as the finished container
// would see them, symbolic links of lower layers included, to a path without
// links; the kernel then opens that path beneath the layer's root, following
// no link, so that no archive can reach outside.
type extractor struct {
	tree  *tree
	usage usage
	space *diskspace.Guard

	dirFD   int // the directory of the last entry, often the next one's too
	dirPath string
	dirTime unix.Timespec // restored on leaving: creating entries changes it
}

// extract unpacks the tar stream into the directory root, as one overlay layer
// above lower (nearest first).
func extract(r io.Reader, root string, lower []string) (usage, error) {
	t, err := newTree(root, lower)
	if err != nil {
		return usage{}, err
	}
	defer t.close()
	x := &extractor{tree: t, space: diskspace.NewGuard(root), dirFD: -1}
	defer func() { _ = x.closeDir() }()
	tr := tar.NewReader(r)
	for {
		h, err := tr.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return usage{}, fmt.Errorf("read archive: %w", err)
		}
		if err := x.entry(h, tr); err != nil {
			return usage{}, fmt.Errorf("entry %.256q: %w", h.Name, err)
		}
	}
	return x.usage, x.closeDir()
}

func (x *extractor) entry(h *tar.Header, r io.Reader) error {
	if h.Typeflag == tar.TypeXGlobalHeader {
		return nil
	}
	if len(h.Name) > unix.PathMax || len(h.Linkname) > unix.PathMax {
		return unix.ENAMETOOLONG
	}
	if err := x.space.AddEntry(); err != nil {
		return err
	}
	// As rooted: leading slashes and ".." at the top mean the top.
	name := strings.TrimPrefix(path.Clean("/"+h.Name), "/")
	if name == "" {
		if h.Typeflag == tar.TypeDir {
			return x.attributes(".", h)
		}
		return nil
	}
	dir, base := path.Split(name)
	parent, err := x.tree.resolve(dir)
	if err != nil {
		return err
	}
	switch {
	case base == whiteoutOpaque:
		if parent.layer == ownLayer && parent.kind != unix.S_IFDIR {
			return nil // a file hides the lower directory already
		}
		return x.setOpaque(parent.path)
	case strings.HasPrefix(base, whiteoutMeta):
		return nil
	case strings.HasPrefix(base, whiteoutPrefix):
		return x.whiteout(parent, strings.TrimPrefix(base, whiteoutPrefix))
	}
	if err := x.openDir(parent.path); err != nil {
		return err
	}
	defer x.tree.forget(path.Join(parent.path, base))
	if h.Typeflag == tar.TypeLink {
		return x.hardLink(parent.path, base, h)
	}
	return x.node(parent.path, base, h, r)
}

// whiteout hides what lower layers have under a name. This layer's own entry stays, whether it
// comes before or after the whiteout (OCI image spec, "Whiteouts").
func (x *extractor) whiteout(parent node, base string) error {
	if base == "" || base == "." || base == ".." {
		return errors.New("invalid whiteout name")
	}
	n, err := x.tree.lookup(parent, base)
	switch {
	case err != nil:
		return err
	case n.layer == ownLayer && n.kind == unix.S_IFDIR:
		return x.setOpaque(n.path)
	case n.layer == ownLayer, n.layer == noLayer:
		return nil
	}
	if err := x.openDir(parent.path); err != nil {
		return err
	}
	x.tree.forget(n.path)
	if err := unix.Mknodat(x.dirFD, base, unix.S_IFCHR, 0); err != nil {
		return fmt.Errorf("create whiteout: %w", err)
	}
	return nil
}

func (x *extractor) setOpaque(dir string) error {
	if err := x.openDir(dir); err != nil {
		return err
	}
	x.tree.forget(dir)
	return markOpaque(x.dirFD, ".")
}

func markOpaque(dirFD int, base string) error {
	if err := unix.Lsetxattr(procPath(dirFD, base), opaqueXattr, []byte("y"), 0); err != nil {
		return fmt.Errorf("mark directory opaque: %w", err)
	}
	return nil
}

// node creates what the entry describes.
func (x *extractor) node(parent, base string, h *tar.Header, r io.Reader) error {
	replaced, err := x.makeRoom(parent, base, h.Typeflag == tar.TypeDir)
	if err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeDir:
		if err := unix.Mkdirat(x.dirFD, base, 0o700); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("create directory: %w", err)
		}
		if replaced {
			// What a lower layer has under this name stays deleted.
			if err := markOpaque(x.dirFD, base); err != nil {
				return err
			}
		}
	case tar.TypeReg, tar.TypeGNUSparse:
		if err := x.file(base, r); err != nil {
			return err
		}
		x.usage.size += h.Size
	case tar.TypeSymlink:
		if err := unix.Symlinkat(h.Linkname, x.dirFD, base); err != nil {
			return fmt.Errorf("create symbolic link: %w", err)
		}
	case tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
		kind := map[byte]uint32{tar.TypeChar: unix.S_IFCHR, tar.TypeBlock: unix.S_IFBLK, tar.TypeFifo: unix.S_IFIFO}[h.Typeflag]
		dev := unix.Mkdev(uint32(h.Devmajor), uint32(h.Devminor))
		if err := unix.Mknodat(x.dirFD, base, kind|0o600, int(dev)); err != nil {
			return fmt.Errorf("create device: %w", err)
		}
	default:
		return fmt.Errorf("type %q is not supported", h.Typeflag)
	}
	x.usage.inodes++
	return x.attributes(base, h)
}

func (x *extractor) file(base string, r io.Reader) error {
	fd, err := unix.Openat(x.dirFD, base, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return fmt.Errorf("create file: %w", err)
	}
	f := os.NewFile(uintptr(fd), base)
	_, err = x.space.Copy(f, r)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("write file: %w", err)
	}
	return nil
}

// hardLink links to a file of this layer, or copies a lower layer's.
func (x *extractor) hardLink(parent, base string, h *tar.Header) error {
	dir, targetBase := path.Split(path.Clean("/" + h.Linkname))
	targetDir, err := x.tree.resolve(dir)
	if err != nil {
		return err
	}
	target, err := x.tree.lookup(targetDir, targetBase)
	switch {
	case err != nil:
		return err
	case target.layer == noLayer:
		return fmt.Errorf("hard link target %q is not in the image", h.Linkname)
	case target.path == path.Join(parent, base):
		return nil
	}
	if _, err := x.makeRoom(parent, base, false); err != nil {
		return err
	}
	err = x.tree.at(target.layer, target.path, func(dirFD int, name string) error {
		if target.layer == ownLayer {
			return unix.Linkat(dirFD, name, x.dirFD, base, 0)
		}
		n, err := copyUp(x.space, procPath(dirFD, name), x.dirFD, base)
		x.usage.size += n
		x.usage.inodes++
		return err
	})
	if err != nil {
		return fmt.Errorf("create hard link to %s: %w", target.path, err)
	}
	return nil
}

// makeRoom removes what is in the way of a new entry and reports whether there
// was anything. A directory over a directory keeps its content.
func (x *extractor) makeRoom(parent, base string, dir bool) (replaced bool, err error) {
	var st unix.Stat_t
	err = unix.Fstatat(x.dirFD, base, &st, unix.AT_SYMLINK_NOFOLLOW)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("stat: %w", err)
	}
	kind := st.Mode & unix.S_IFMT
	if kind == unix.S_IFDIR && dir {
		return false, nil
	}
	return true, x.clear(parent, base)
}

func (x *extractor) clear(parent, base string) error {
	err := unix.Unlinkat(x.dirFD, base, 0)
	if errors.Is(err, unix.EISDIR) || errors.Is(err, unix.EPERM) {
		err = os.RemoveAll(procPath(x.dirFD, base))
	}
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("replace %s: %w", path.Join(parent, base), err)
	}
	return nil
}

// openDir makes dir (rooted, without links) the current directory, creating
// what is missing as the layers below have it.
func (x *extractor) openDir(dir string) error {
	if x.dirFD >= 0 && x.dirPath == dir {
		return nil
	}
	fd, err := x.tree.openDir(ownLayer, dir)
	if dir != "/" && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR)) {
		if err := x.imply(dir); err != nil {
			return err
		}
		fd, err = x.tree.openDir(ownLayer, dir)
	}
	if err != nil {
		return fmt.Errorf("open directory %s: %w", dir, err)
	}
	var st unix.Stat_t
	err = errors.Join(x.closeDir(), unix.Fstat(fd, &st))
	x.dirFD, x.dirPath, x.dirTime = fd, dir, st.Mtim
	return err
}

// imply creates a directory that the archive uses but does not list.
func (x *extractor) imply(dir string) error {
	parent, base := path.Dir(dir), path.Base(dir)
	if err := x.openDir(parent); err != nil {
		return err
	}
	n, err := x.tree.resolve(dir)
	if err != nil {
		return err
	}
	if n.layer == ownLayer {
		return fmt.Errorf("%s: %w", dir, unix.ENOTDIR)
	}
	if err := x.space.AddEntry(); err != nil {
		return err
	}
	if err := x.node(parent, base, &tar.Header{Typeflag: tar.TypeDir, Mode: 0o755}, nil); err != nil {
		return err
	}
	x.tree.cache[dir] = node{path: dir, layer: ownLayer, kind: unix.S_IFDIR, lower: n.lower}
	if n.kind != unix.S_IFDIR {
		return nil
	}
	return x.tree.at(n.layer, dir, func(dirFD int, name string) error {
		return copyAttributes(procPath(dirFD, name), x.dirFD, base)
	})
}

func (x *extractor) closeDir() error {
	if x.dirFD < 0 {
		return nil
	}
	err := unix.UtimesNanoAt(x.dirFD, ".", []unix.Timespec{x.dirTime, x.dirTime}, 0)
	_ = unix.Close(x.dirFD)
	x.dirFD = -1
	if err != nil {
		return fmt.Errorf("set time of %s: %w", x.dirPath, err)
	}
	return nil
}

// attributes sets owner, mode, xattrs and times of the entry in the current
// directory; owner first, since a change of owner clears set-uid bits and
// file capabilities.
func (x *extractor) attributes(base string, h *tar.Header) error {
	if base == "." {
		if err := x.openDir("/"); err != nil {
			return err
		}
		x.dirTime = unix.NsecToTimespec(h.ModTime.UnixNano())
	}
	if err := unix.Fchownat(x.dirFD, base, h.Uid, h.Gid, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return fmt.Errorf("set owner: %w", err)
	}
	if h.Typeflag != tar.TypeSymlink {
		if err := unix.Fchmodat(x.dirFD, base, uint32(h.Mode)&0o7777, 0); err != nil {
			return fmt.Errorf("set mode: %w", err)
		}
	}
	for key, value := range h.PAXRecords {
		name, ok := strings.CutPrefix(key, paxXattr)
		if !ok || strings.HasPrefix(name, "trusted.overlay.") {
			continue
		}
		err := unix.Lsetxattr(procPath(x.dirFD, base), name, []byte(value), 0)
		if err != nil && !errors.Is(err, unix.ENOTSUP) && !(errors.Is(err, unix.EPERM) && !strings.HasPrefix(name, "security.")) {
			return fmt.Errorf("set xattr %s: %w", name, err)
		}
	}
	return setTimes(x.dirFD, base, h.ModTime)
}

func setTimes(dirFD int, base string, t time.Time) error {
	if t.IsZero() {
		t = time.Unix(0, 0)
	}
	ts := unix.NsecToTimespec(t.UnixNano())
	if err := unix.UtimesNanoAt(dirFD, base, []unix.Timespec{ts, ts}, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return fmt.Errorf("set time: %w", err)
	}
	return nil
}

// procPath names an entry of an open directory for calls that only take paths.
func procPath(dirFD int, base string) string {
	return fmt.Sprintf("/proc/self/fd/%d/%s", dirFD, base)
}
