package image

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"

	"github.com/skiff-k8s/skiff/containers/internal/diskspace"
)

const (
	maxMembers     = 50_000
	maxMemberName  = 512
	maxMemberLinks = 8
)

// archive reads the members of a tar file in place. Their names never reach the file system.
type archive struct {
	file    *os.File
	members map[string]member
}

type member struct {
	offset, size int64
	link         string
}

// openArchive indexes a tar file. A compressed one is first expanded into an unnamed file in tmp.
func openArchive(ctx context.Context, name, tmp string) (*archive, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	var head [4]byte
	if n, _ := f.ReadAt(head[:], 0); bytes.HasPrefix(head[:n], gzipMagic) || isZstd(head[:n]) {
		if f, err = expand(ctx, f, tmp); err != nil {
			return nil, fmt.Errorf("decompress archive: %w", err)
		}
	}
	a := &archive{file: f, members: map[string]member{}}
	if err := a.index(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return a, nil
}

// expand decompresses and closes f.
func expand(ctx context.Context, f *os.File, tmp string) (*os.File, error) {
	in, err := decompress(f)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	out, err := os.CreateTemp(tmp, ".archive-*")
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = out.Close() })()
	if err = os.Remove(out.Name()); err == nil {
		_, err = diskspace.NewGuard(tmp).Copy(io.NewOffsetWriter(out, 0), in)
	}
	if err != nil {
		_ = out.Close()
		return nil, err
	}
	return out, nil
}

func (a *archive) index() error {
	r := tar.NewReader(a.file)
	for range maxMembers + 1 {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("not a tar archive: %w", err)
		}
		if max(len(h.Name), len(h.Linkname)) > maxMemberName {
			return fmt.Errorf("archive member name exceeds the limit of %d bytes", maxMemberName)
		}
		name := path.Join("/", h.Name)
		switch h.Typeflag {
		case tar.TypeReg:
			offset, err := a.file.Seek(0, io.SeekCurrent)
			if err != nil {
				return err
			}
			a.members[name] = member{offset: offset, size: h.Size}
		case tar.TypeSymlink:
			a.members[name] = member{link: path.Join(path.Dir(name), h.Linkname)}
		case tar.TypeLink:
			if target, ok := a.members[path.Join("/", h.Linkname)]; ok {
				a.members[name] = target
			}
		}
	}
	return fmt.Errorf("archive exceeds the limit of %d members", maxMembers)
}

func (a *archive) open(name string) (io.ReadCloser, error) {
	at := path.Join("/", name)
	for range maxMemberLinks {
		m, ok := a.members[at]
		if !ok {
			return nil, fmt.Errorf("archive member %.256q: %w", name, fs.ErrNotExist)
		}
		if m.link == "" {
			return io.NopCloser(io.NewSectionReader(a.file, m.offset, m.size)), nil
		}
		at = m.link
	}
	return nil, fmt.Errorf("archive member %q: too many levels of symbolic links", name)
}
