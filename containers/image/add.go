package image

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/opencontainers/go-digest"

	"github.com/skiff-k8s/skiff/containers/record"
	"github.com/skiff-k8s/skiff/containers/snapshot"
	"github.com/skiff-k8s/skiff/internal/panics"
)

// opener opens a layer as a plain tar stream.
type opener = func() (io.ReadCloser, error)

// stager fetches the blob of layer i, whose chain ID is chain. It is called for several layers
// at a time, and only for those that are not unpacked yet.
type stager func(ctx context.Context, i int, chain digest.Digest) (opener, error)

// addBuiltin adds an image that skiff assembled in memory.
func (s *Store) addBuiltin(ctx context.Context, img v1.Image, tag string) (*Image, error) {
	raw, err := img.RawConfigFile()
	if err != nil {
		return nil, fmt.Errorf("read image configuration: %w", err)
	}
	layers, err := img.Layers()
	if err != nil {
		return nil, fmt.Errorf("read image layers: %w", err)
	}
	return s.add(ctx, raw, len(layers), []string{tag}, nil, func(_ context.Context, i int, _ digest.Digest) (opener, error) {
		return layers[i].Uncompressed, nil
	})
}

// add unpacks the layers of the image whose configuration is raw, and records it.
func (s *Store) add(ctx context.Context, raw []byte, layers int, tags, digests []string, stage stager) (*Image, error) {
	file, err := parseConfig(raw, layers)
	if err != nil {
		return nil, err
	}
	out := &Image{
		Header: record.Header{Version: imageVersion},
		ID:     digest.FromBytes(raw), Tags: tags, Digests: digests,
		Config: bytes.Clone(raw), Created: time.Now().UTC(), file: *file,
	}
	for _, d := range file.RootFS.DiffIDs {
		id := digest.Digest(d.String())
		if err := id.Validate(); err != nil || id.Algorithm() != digest.SHA256 {
			return nil, fmt.Errorf("diff ID %q is not a sha256 digest", d)
		}
		out.DiffIDs = append(out.DiffIDs, id)
	}
	chain := snapshot.ChainIDs(out.DiffIDs)
	defer s.pin(chain)()
	if err := s.unpackAll(ctx, out, chain, stage); err != nil {
		return nil, err
	}
	return s.put(out)
}

// alreadyUnpacked is the opener of a layer that is present and pinned, and so needs no blob.
func alreadyUnpacked() (io.ReadCloser, error) {
	return nil, errors.New("the layer was removed from disk during the pull")
}

type staged struct {
	open opener
	err  error
}

func (s *Store) unpackAll(ctx context.Context, out *Image, chain []digest.Digest, stage stager) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ready := make([]chan staged, len(chain))
	slots := make(chan struct{}, 3) // downloads at a time, per image
	for i := range chain {
		ready[i] = make(chan staged, 1)
		if _, err := s.cfg.Layers.Get(chain[i]); err == nil {
			ready[i] <- staged{open: alreadyUnpacked}
			continue
		}
		go func() {
			select {
			case slots <- struct{}{}:
			case <-ctx.Done():
				ready[i] <- staged{err: ctx.Err()}
				return
			}
			defer func() { <-slots }()
			var open opener
			err := panics.Call(s.cfg.Logger, "image-download", func() (err error) {
				open, err = stage(ctx, i, chain[i])
				return err
			})
			ready[i] <- staged{open, err}
		}()
	}
	p := progressOf(ctx)
	if p == nil {
		p = &progress{} // nobody looks
	}
	p.layers.Add(int64(len(chain)))
	// In order: a layer may refer to what lies beneath it.
	var failed error
	for i := range chain {
		st := <-ready[i]
		if failed != nil {
			continue // only waits for the downloads to end
		}
		if st.err == nil {
			var l *snapshot.Layer
			if l, st.err = s.cfg.Layers.Ensure(ctx, out.DiffIDs[i], chain[:i], p.unpacking(st.open)); st.err == nil {
				p.done.Add(1)
				out.Size += l.Size
				out.Inodes += l.Inodes
			}
		}
		if st.err != nil {
			failed = st.err
			cancel()
		}
	}
	return failed
}

// unpacking counts what is read of a layer.
func (p *progress) unpacking(open opener) opener {
	return func() (io.ReadCloser, error) {
		r, err := open()
		if err != nil {
			return nil, err
		}
		return &counted{r, &p.unpacked}, nil
	}
}

var gzipMagic = []byte{0x1f, 0x8b}

// isZstd recognizes a data frame, or the skippable frame that pzstd starts with (RFC 8878).
func isZstd(head []byte) bool {
	return string(head) == "\x28\xb5\x2f\xfd" || len(head) == 4 && head[0]>>4 == 5 && string(head[1:]) == "\x2a\x4d\x18"
}

// decompress tells gzip, zstd and plain tar apart by their first bytes: media
// types are often wrong.
func decompress(r io.ReadCloser) (io.ReadCloser, error) {
	br := bufio.NewReaderSize(r, 64<<10)
	head, err := br.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(fmt.Errorf("read layer: %w", err), r.Close())
	}
	switch {
	case bytes.HasPrefix(head, gzipMagic):
		z, err := gzip.NewReader(br)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("read gzip layer: %w", err), r.Close())
		}
		return stacked{z, r}, nil
	case isZstd(head):
		z, err := zstd.NewReader(br, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow), zstd.WithDecoderMaxMemory(maxZstdWindow))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("read zstd layer: %w", err), r.Close())
		}
		return stacked{z.IOReadCloser(), r}, nil
	}
	return stacked{io.NopCloser(br), r}, nil
}

type stacked struct {
	io.ReadCloser
	under io.Closer
}

func (s stacked) Close() error { return errors.Join(s.ReadCloser.Close(), s.under.Close()) }
