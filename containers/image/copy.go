package image

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/skiff-k8s/skiff/containers/record"
)

// CopyLoaded adds the loaded images of another store, which may be in use. It skips images with a
// registry digest: on this node, a pulled image would be usable without its credentials.
func (s *Store) CopyLoaded(ctx context.Context, root, layers string) error {
	index := filepath.Join(root, "index")
	entries, err := os.ReadDir(index)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") {
			err = errors.Join(err, s.copyIfLoaded(ctx, filepath.Join(index, e.Name()), layers))
		}
	}
	return err
}

func (s *Store) copyIfLoaded(ctx context.Context, path, layers string) error {
	var source Image
	if err := record.Load(path, &source, imageVersion); err != nil {
		return err
	}
	if len(source.Digests) > 0 || !slices.ContainsFunc(source.Tags, notBuiltin) {
		return nil
	}
	defer s.pin(source.Chain())()
	for _, chain := range source.Chain() {
		if err := s.cfg.Layers.CopyFrom(ctx, layers, chain); err != nil {
			return fmt.Errorf("copy image %s: %w", source.Tags[0], err)
		}
	}
	img, err := s.read(path)
	if err == nil {
		_, err = s.put(img)
	}
	return err
}

func notBuiltin(tag string) bool { return !strings.HasPrefix(tag, HelloRepository+":") }
