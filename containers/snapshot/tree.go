package snapshot

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	opaqueXattr = "trusted.overlay.opaque"
	maxLinks    = 40   // symbolic links in one path, as in the kernel
	maxElements = 4096 // elements of one path, those of its links included
	maxCached   = 4096
	noLayer     = -1
	ownLayer    = 0
)

// tree sees a layer and those below it as overlayfs will show them. Every access goes through
// openDir, so a mistake in this model can select the wrong file of the image but none outside it.
type tree struct {
	roots []int // this layer, then the nearest below
	root  node
	cache map[string]node // has the ancestors of every path that it has
}

// node is what the merged layers have at a path.
type node struct {
	path  string // rooted, without links among its directories
	layer int    // the topmost layer that has it, or noLayer
	kind  uint32 // S_IFMT bits
	link  string // target of a symbolic link
	lower []int  // lower layers whose content shows in this directory
}

func newTree(root string, lower []string) (*tree, error) {
	t := &tree{root: node{path: "/", kind: unix.S_IFDIR}, cache: map[string]node{}}
	for i, dir := range append([]string{root}, lower...) {
		fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if err != nil {
			t.close()
			return nil, fmt.Errorf("open %s: %w", dir, err)
		}
		t.roots = append(t.roots, fd)
		if i != ownLayer {
			t.root.lower = append(t.root.lower, i)
		}
	}
	return t, nil
}

func (t *tree) close() {
	for _, fd := range t.roots {
		_ = unix.Close(fd)
	}
}

// openDir opens a rooted directory path in one layer. The kernel follows no link on the way.
func (t *tree) openDir(layer int, dir string) (int, error) {
	return unix.Openat2(t.roots[layer], "."+dir, &unix.OpenHow{
		Flags:   unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC,
		Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS,
	})
}

// at calls f with the open parent directory and the name of a path in one layer. f must not
// follow a link at that name.
func (t *tree) at(layer int, p string, f func(dirFD int, base string) error) error {
	fd, err := t.openDir(layer, path.Dir(p))
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return f(fd, path.Join(".", path.Base(p)))
}

// forget drops what is known of a path that has changed, and of everything below it.
func (t *tree) forget(p string) {
	if _, ok := t.cache[p]; ok {
		clear(t.cache)
	}
}

// resolve follows the symbolic links in a directory path, keeping to the root.
// What does not exist yet is taken as it is.
func (t *tree) resolve(dir string) (node, error) {
	if len(t.cache) > maxCached {
		clear(t.cache)
	}
	stack := []node{t.root}
	for links, elements := 0, 0; dir != ""; elements++ {
		if links > maxLinks || elements > maxElements {
			return node{}, errors.New("too many levels of symbolic links")
		}
		var name string
		name, dir, _ = strings.Cut(dir, "/")
		switch name {
		case "", ".":
			continue
		case "..":
			stack = stack[:max(len(stack)-1, 1)]
			continue
		}
		parent := stack[len(stack)-1]
		n, ok := t.cache[path.Join(parent.path, name)]
		if !ok {
			var err error
			if n, err = t.lookup(parent, name); err != nil {
				return node{}, err
			}
			t.cache[n.path] = n
		}
		if n.kind != unix.S_IFLNK {
			stack = append(stack, n)
			continue
		}
		links++
		dir = n.link + "/" + dir
		if path.IsAbs(n.link) {
			stack = stack[:1]
		}
	}
	return stack[len(stack)-1], nil
}

// lookup finds a name in a directory. Only directories merge: a whiteout, any other file or an
// opaque directory hides the layers below it.
func (t *tree) lookup(dir node, name string) (node, error) {
	n := node{path: path.Join(dir.path, name), layer: noLayer}
	for _, layer := range append([]int{ownLayer}, dir.lower...) {
		hides := false
		err := t.at(layer, n.path, func(dirFD int, base string) error {
			var st unix.Stat_t
			if err := unix.Fstatat(dirFD, base, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
				return err
			}
			kind := st.Mode & unix.S_IFMT
			hides = kind != unix.S_IFDIR || isOpaque(dirFD, base)
			if kind == unix.S_IFDIR && layer != ownLayer {
				n.lower = append(n.lower, layer)
			}
			if n.layer != noLayer || kind == unix.S_IFCHR && st.Rdev == 0 {
				return nil
			}
			n.layer, n.kind = layer, kind
			var err error
			if kind == unix.S_IFLNK {
				n.link, err = os.Readlink(procPath(dirFD, base))
			}
			return err
		})
		if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENOTDIR) {
			return node{}, fmt.Errorf("look up %.256s: %w", n.path, err)
		}
		if hides {
			break
		}
	}
	return n, nil
}

func isOpaque(dirFD int, base string) bool {
	var value [1]byte
	_, err := unix.Lgetxattr(procPath(dirFD, base), opaqueXattr, value[:])
	return err == nil && value[0] == 'y'
}
