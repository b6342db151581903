package snapshot

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"testing"

	"github.com/opencontainers/go-digest"
	"golang.org/x/sys/unix"
)

func TestCopiedLayerIsIdentical(t *testing.T) {
	needRoot(t)
	from, fromErr := NewLayers(t.TempDir())
	to, toErr := NewLayers(t.TempDir())
	must(t, fromErr, toErr)
	var chain []digest.Digest
	for _, a := range [][]byte{
		archive(t, entry{name: "gone"}, entry{name: "dir/old"}),
		archive(t, entry{name: ".wh.gone"}, entry{name: "dir/.wh..wh..opq"}, entry{name: "dir/suid", content: "x", mode: 0o4755, uid: 7, xattr: "v"},
			entry{name: "hard", link: "dir/suid", kind: tar.TypeLink}, entry{name: "soft", link: "/missing", kind: tar.TypeSymlink}, entry{name: "fifo", kind: tar.TypeFifo}),
	} {
		l, err := from.Ensure(t.Context(), digest.FromBytes(a), chain, func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(a)), nil })
		must(t, err)
		must(t, to.CopyFrom(t.Context(), from.root, l.ChainID), to.CopyFrom(t.Context(), from.root, l.ChainID))
		chain = append(chain, l.ChainID)
	}
	describe := func(l *Layers) (text string) {
		eachFile(t, l.Path(chain[1]), func(path string, st unix.Stat_t) {
			text += fmt.Sprintln(filepath.Base(path), st.Mode, st.Uid, st.Nlink, st.Mtim)
		})
		return text
	}
	if got, want := describe(to), describe(from); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	merged := filepath.Join(t.TempDir(), "merged")
	must(t, to.Mount(chain, t.TempDir(), merged))
	defer func() { must(t, Unmount(merged)) }()
	missing(t, merged+"/gone")
	missing(t, merged+"/dir/old")
	if _, err := unix.Getxattr(merged+"/hard", "user.k", nil); err != nil || read(t, merged+"/hard") != "x" {
		t.Errorf("the content or the extended attribute is missing: %v", err)
	}
}
