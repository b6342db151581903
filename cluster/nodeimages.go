package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/skiff-k8s/skiff/containers"
)

// seedImages gives the nodes that have never run the images that were loaded on the first node.
// A node works without them, so a failed copy is only a warning.
func (r *Running) seedImages(ctx context.Context) error {
	if err := writeShares(r.Config, r.Paths); err != nil { // creates the nodes' directories
		return err
	}
	for _, s := range r.Config.Staying() {
		own := r.Paths.NodeDir(s.Name)
		if _, err := os.Stat(own.Node()); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := containers.CopyLoadedImages(ctx, r.Paths.Containers(), own.Containers()); ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err != nil {
			fmt.Fprintf(r.opts.Progress, "  warning: node %s is missing images (%v); repeat skiff image load\n", s.Name, err)
		}
	}
	return nil
}
