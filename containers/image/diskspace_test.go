package image

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/containers/container"
	"github.com/skiff-k8s/skiff/containers/internal/diskspace"
)

// repeatedEntries is a layer of n entries that differ in the first element of their names.
func repeatedEntries(t *testing.T, n int, h tar.Header) v1.Layer {
	t.Helper()
	var buf bytes.Buffer
	w, name := tar.NewWriter(&buf), h.Name
	for i := range n {
		h.Name = fmt.Sprint(i, name)
		must(t, w.WriteHeader(&h))
	}
	must(t, w.Close())
	return static.NewLayer(buf.Bytes(), types.DockerUncompressedLayer)
}

func TestImagesCannotFillTheDisk(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root: mounts a small file system")
	}
	const size = 16 << 20
	disk := t.TempDir()
	must(t, unix.Mount("tmpfs", disk, "tmpfs", 0, fmt.Sprintf("size=%d,nr_inodes=2000", size)))
	t.Cleanup(func() { must(t, unix.Unmount(disk, unix.MNT_DETACH)) })
	s := newStore(t, disk, Registries{})
	_, host := newRegistry(t)
	pull := func(layers ...v1.Layer) error {
		push(t, host+"/image:latest", testImage(t, layers...))
		_, err := s.Pull(t.Context(), host+"/image:latest", Auth{})
		return err
	}
	stopped := func(what string, err error) {
		t.Helper()
		var st unix.Statfs_t
		must(t, unix.Statfs(disk, &st))
		if free := st.Bavail * uint64(st.Bsize); !errors.Is(err, diskspace.ErrNearlyFull) || free < size*3/4 || st.Ffree < 1500 {
			t.Errorf("%s: %d bytes and %d inodes left, error %v", what, free, st.Ffree, err)
		}
	}
	zeros, noise := make([]byte, size), make([]byte, size)
	_, err := rand.Read(noise)
	must(t, err)

	stopped("compressed file", pull(layer(t, "file", string(zeros))))
	stopped("large download", pull(layer(t, "file", string(noise))))
	stopped("download that fits only packed", pull(layer(t, "file", string(noise[:size/2]))))
	stopped("empty files", pull(repeatedEntries(t, 2000, tar.Header{Name: "file"})))
	stopped("implied directories", pull(repeatedEntries(t, 10, tar.Header{Name: strings.Repeat("/d", 250)})))
	stopped("links to a lower layer", pull(layer(t, "file", string(zeros[:1<<20])), repeatedEntries(t, 20, tar.Header{Typeflag: tar.TypeLink, Linkname: "file"})))

	var packed bytes.Buffer
	z, outside := gzip.NewWriter(&packed), t.TempDir()
	_, err = z.Write(zeros)
	must(t, err, z.Close(), os.WriteFile(filepath.Join(outside, "image.tgz"), packed.Bytes(), 0o600))
	_, err = s.Load(t.Context(), filepath.Join(outside, "image.tgz"))
	stopped("compressed archive", err)

	volume := filepath.Join(disk, "volume")
	must(t, os.WriteFile(filepath.Join(outside, "file"), zeros, 0o600))
	err = container.CopyVolume(outside, "/", volume)
	must(t, os.RemoveAll(volume))
	stopped("content of a VOLUME", err)

	must(t, pull(layer(t, "file", string(zeros[:size/2]))))
}
