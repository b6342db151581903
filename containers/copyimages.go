package containers

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/skiff-k8s/skiff/containers/image"
	"github.com/skiff-k8s/skiff/containers/snapshot"
)

// CopyLoadedImages copies the images that were loaded into one runtime to another, which must
// not be running. from and to are their RootDirs.
func CopyLoadedImages(ctx context.Context, from, to string) error {
	layers, err := snapshot.NewLayers(filepath.Join(to, "layers"))
	if err != nil {
		return err
	}
	store, err := image.New(image.Config{Root: filepath.Join(to, "images"), Layers: layers, Logger: slog.Default()})
	if err != nil {
		return err
	}
	return store.CopyLoaded(ctx, filepath.Join(from, "images"), filepath.Join(from, "layers"))
}
