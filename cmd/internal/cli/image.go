package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/cmd/internal/imagesource"
	"github.com/skiff-k8s/skiff/containers"
	"github.com/skiff-k8s/skiff/containers/image"
)

func imageCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "image", Short: "Manage the images on this host's nodes"}
	cmd.AddCommand(imageLoadCommand(), imageListCommand(), imageRemoveCommand())
	return cmd
}

// runtimes are those of a cluster's nodes on this host, by default all of them.
type runtimes struct {
	target
	node string
}

func (r *runtimes) flags(cmd *cobra.Command) {
	r.target.flags(cmd)
	cmd.Flags().StringVar(&r.node, "node", "", "node on this host (default all)")
}

// each connects to the runtimes, one after the other.
func (r *runtimes) each(cmd *cobra.Command, do func(ctx context.Context, node string, c *containers.Client) error) error {
	if err := r.resolve(cmd); err != nil {
		return err
	}
	conf, err := cluster.Open(r.dir)
	if err != nil {
		return err
	}
	sockets := conf.RuntimeSockets(cluster.Paths{Dir: r.dir})
	if r.node != "" {
		socket, ok := sockets[r.node]
		if !ok {
			return fmt.Errorf("--node %s: cluster %q has no such node on this host; skiff node ls shows them", r.node, r.name)
		}
		sockets = map[string]string{r.node: socket}
	}
	for _, node := range slices.Sorted(maps.Keys(sockets)) {
		if _, err := os.Stat(sockets[node]); errors.Is(err, fs.ErrPermission) {
			return err
		} else if err != nil {
			return fmt.Errorf("node %s of cluster %q is not running (no socket %s); start it with skiff up", node, r.name, sockets[node])
		}
		c, err := containers.Dial(sockets[node])
		if err != nil {
			return err
		}
		err = do(cmd.Context(), node, c)
		_ = c.Close()
		if err != nil {
			return fmt.Errorf("node %s: %w", node, err)
		}
	}
	return nil
}

func imageLoadCommand() *cobra.Command {
	var r runtimes
	cmd := &cobra.Command{
		Use: "load FILE|DIR|IMAGE|-...", Short: "Load images from an archive, a pipe, Docker or Podman", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			// Check the nodes first: a stream can be read only once.
			if err := r.each(cmd, func(context.Context, string, *containers.Client) error { return nil }); err != nil {
				return err
			}
			for _, source := range args {
				if err := r.load(cmd, source); err != nil {
					return err
				}
			}
			return nil
		},
	}
	r.flags(cmd)
	return cmd
}

func (r *runtimes) load(cmd *cobra.Command, source string) error {
	path, release, err := imagesource.Open(cmd.Context(), source, cmd.InOrStdin(), r.dir)
	if err != nil {
		return err
	}
	defer release()
	var names []string
	err = r.each(cmd, func(ctx context.Context, node string, c *containers.Client) (err error) {
		show := newProgressLine(os.Stderr)
		defer show.clear()
		names, err = c.LoadImages(ctx, path, func(p image.Progress) {
			show.set(fmt.Sprintf("node %s: layer %d of %d, %.1f MB unpacked", node, min(p.Done+1, p.Layers), p.Layers, float64(p.Bytes)/1e6))
		})
		return err
	})
	if err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), path, source))
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), strings.Join(names, "\n"))
	return err
}

func imageListCommand() *cobra.Command {
	var r runtimes
	cmd := &cobra.Command{
		Use: "ls", Short: "List images", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var lines []string
			err := r.each(cmd, func(ctx context.Context, node string, c *containers.Client) error {
				resp, err := c.Images.ListImages(ctx, &runtimeapi.ListImagesRequest{})
				if err != nil {
					return fmt.Errorf("list images: %w", err)
				}
				for _, im := range resp.Images {
					names := im.RepoTags
					if len(names) == 0 {
						names = im.RepoDigests
					}
					for _, n := range names {
						lines = append(lines, fmt.Sprintf("%s\t%.19s\t%.1f MB\t%s", n, im.Id, float64(im.Size)/1e6, node))
					}
				}
				return nil
			})
			if err != nil {
				return err
			}
			slices.Sort(lines)
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			fmt.Fprintln(w, "IMAGE\tID\tSIZE\tNODE")
			for _, l := range lines {
				fmt.Fprintln(w, l)
			}
			return w.Flush()
		},
	}
	r.flags(cmd)
	return cmd
}

func imageRemoveCommand() *cobra.Command {
	var r runtimes
	cmd := &cobra.Command{
		Use: "rm IMAGE...", Short: "Remove images", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			removed := map[string]bool{}
			err := r.each(cmd, func(ctx context.Context, _ string, c *containers.Client) error {
				for _, name := range args {
					spec := &runtimeapi.ImageSpec{Image: name}
					st, err := c.Images.ImageStatus(ctx, &runtimeapi.ImageStatusRequest{Image: spec})
					if err != nil {
						return fmt.Errorf("find image %s: %w", name, err)
					}
					if st.Image == nil {
						continue
					}
					if _, err := c.Images.RemoveImage(ctx, &runtimeapi.RemoveImageRequest{Image: spec}); err != nil {
						return fmt.Errorf("remove image %s: %w", name, err)
					}
					removed[name] = true
				}
				return nil
			})
			if err != nil {
				return err
			}
			for _, name := range args {
				if !removed[name] {
					return fmt.Errorf("no image %s; skiff image ls lists the images", name)
				}
				fmt.Fprintln(cmd.OutOrStdout(), name)
			}
			return nil
		},
	}
	r.flags(cmd)
	return cmd
}
