package image

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/opencontainers/go-digest"

	"github.com/skiff-k8s/skiff/internal/fstree"
)

// annotations by which layouts name their images: the OCI image spec's own,
// and containerd's, which has the full reference.
const (
	refNameAnnotation        = "org.opencontainers.image.ref.name"
	containerdNameAnnotation = "io.containerd.image.name"
)

// maxDocuments bounds the work of one load: indexes can list each other many times over.
const maxDocuments = 10_000

// Load reads images from a directory in OCI layout, a tar of one, or a tar
// as `docker save` writes it, and returns their names, or IDs where they have none.
// A tar may be compressed with gzip or zstd.
func (s *Store) Load(ctx context.Context, path string) ([]string, error) {
	l := &loader{store: s}
	if err := l.load(ctx, path); err != nil {
		return l.loaded, fmt.Errorf("load images from %s: %w", path, err)
	}
	return l.loaded, nil
}

// loader is one call of Load. The registry library's readers are not used here because they read
// documents of any size and open any kind of file.
type loader struct {
	store     *Store
	open      func(name string) (io.ReadCloser, error)
	documents int
	loaded    []string
}

func (l *loader) load(ctx context.Context, path string) error {
	st, err := os.Stat(path)
	switch {
	case err != nil:
		return err
	case st.IsDir():
		l.open = func(name string) (io.ReadCloser, error) { return fstree.Open(path, name) }
	case st.Mode().IsRegular():
		a, err := openArchive(ctx, path, l.store.cfg.Root)
		if err != nil {
			return err
		}
		defer a.file.Close()
		l.open = a.open
		if raw, err := l.document("manifest.json"); err == nil {
			return l.loadTarball(ctx, raw)
		} else if !errors.Is(err, os.ErrNotExist) {
			return err
		}
	default:
		return errors.New("not a regular file or directory: save the archive to a file first")
	}
	raw, err := l.document("index.json")
	if errors.Is(err, os.ErrNotExist) {
		return errors.New("not an OCI layout (no index.json) or a docker save archive (no manifest.json)")
	}
	if err == nil {
		err = l.loadIndex(ctx, raw, "", 0)
	}
	if err == nil && len(l.loaded) == 0 {
		return fmt.Errorf("the layout has no image for linux/%s", runtime.GOARCH)
	}
	return err
}

func (l *loader) document(name string) ([]byte, error) {
	if l.documents++; l.documents > maxDocuments {
		return nil, fmt.Errorf("the images exceed the limit of %d manifests and configurations", maxDocuments)
	}
	f, err := l.open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := readDocument(f)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return raw, nil
}

func blobName(h v1.Hash) string { return "blobs/" + h.Algorithm + "/" + h.Hex }

// blob reads a document of a layout and verifies its digest.
func (l *loader) blob(h v1.Hash) ([]byte, error) {
	want, err := digest.Parse(h.String())
	if err != nil {
		return nil, fmt.Errorf("blob %s: %w", h, err)
	}
	raw, err := l.document(blobName(h))
	if err == nil && want.Algorithm().FromBytes(raw) != want {
		return nil, fmt.Errorf("blob %s does not match its digest", h)
	}
	return raw, err
}

func (l *loader) add(ctx context.Context, config []byte, layers, tags, digests []string) error {
	img, err := l.store.add(ctx, config, len(layers), tags, digests, func(_ context.Context, i int, _ digest.Digest) (opener, error) {
		return func() (io.ReadCloser, error) {
			f, err := l.open(layers[i])
			if err != nil {
				return nil, err
			}
			return decompress(f)
		}, nil
	})
	if err == nil {
		l.loaded = append(l.loaded, names(img, tags)...)
	}
	return err
}

func (l *loader) loadTarball(ctx context.Context, raw []byte) error {
	var manifest tarball.Manifest
	if err := json.Unmarshal(raw, &manifest); err != nil {
		return fmt.Errorf("parse manifest.json: %w", err)
	}
	if len(manifest) == 0 {
		return errors.New("manifest.json lists no image")
	}
	for i, m := range manifest {
		var tags []string
		for _, t := range m.RepoTags {
			full, err := Normalize(t)
			if err != nil {
				return err
			}
			tags = append(tags, full)
		}
		config, err := l.document(m.Config)
		if err == nil {
			err = l.add(ctx, config, m.Layers, tags, nil)
		}
		if err != nil {
			return fmt.Errorf("image %d: %w", i, err)
		}
	}
	return nil
}

// loadIndex loads every named image; of an index within, the one for this machine.
func (l *loader) loadIndex(ctx context.Context, raw []byte, inherited string, depth int) error {
	if depth > maxNesting {
		return errNestedTooDeep
	}
	var m v1.IndexManifest
	if err := json.Unmarshal(raw, &m); err != nil {
		return fmt.Errorf("parse image index: %w", err)
	}
	for _, d := range m.Manifests {
		if err := ctx.Err(); err != nil {
			return err
		}
		ref := cmp.Or(d.Annotations[containerdNameAnnotation], d.Annotations[refNameAnnotation], inherited)
		switch {
		case d.MediaType.IsIndex():
			child, err := l.blob(d.Digest)
			if err != nil {
				return err
			}
			if err := l.loadIndex(ctx, child, ref, depth+1); err != nil {
				return err
			}
		case d.MediaType.IsImage():
			if p := d.Platform; p != nil && p.OS != "" && (p.OS != "linux" || p.Architecture != runtime.GOARCH) {
				continue
			}
			if err := l.loadImage(ctx, d.Digest, ref); err != nil {
				return fmt.Errorf("image %s: %w", d.Digest, err)
			}
		}
	}
	return nil
}

func (l *loader) loadImage(ctx context.Context, manifest v1.Hash, ref string) error {
	raw, err := l.blob(manifest)
	if err != nil {
		return err
	}
	var m v1.Manifest
	if err := json.Unmarshal(raw, &m); err != nil {
		return fmt.Errorf("parse manifest: %w", err)
	}
	config, err := l.blob(m.Config.Digest)
	if err != nil {
		return err
	}
	var layers, tags, digests []string
	for _, layer := range m.Layers {
		layers = append(layers, blobName(layer.Digest))
	}
	if ref != "" {
		full, err := Normalize(ref)
		if err != nil {
			return err
		}
		tags = []string{full}
		if repo, _, ok := strings.Cut(full, "@"); ok {
			tags, digests = nil, []string{repo + "@" + manifest.String()}
		}
	}
	return l.add(ctx, config, layers, tags, digests)
}

func names(img *Image, tags []string) []string {
	if len(tags) == 0 {
		return []string{img.ID.String()}
	}
	return tags
}
