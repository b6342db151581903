package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
	"github.com/skiff-k8s/skiff/cluster/internal/node"
	"github.com/skiff-k8s/skiff/cluster/internal/teardown"
	"github.com/skiff-k8s/skiff/cluster/process"
)

// DownOptions say which cluster to take away.
type DownOptions struct {
	Dir string
	// Purge also removes skiff's files, and the data directory if nothing else is in it.
	Purge    bool
	Progress io.Writer
}

// Down ends a cluster's, or joined node's, processes and containers and takes away every mount, cgroup,
// link and nftables table that it made. It works from what is on disk, so it also cleans
// up after processes that were killed. Idempotent.
func Down(ctx context.Context, o DownOptions) error {
	n, _, err := admin.NodeOf(o.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("no cluster in %s; select one from skiff ls with --name or --data-dir", o.Dir)
	}
	if err != nil {
		return err
	}
	if n.ClusterID == "" || n.NodeName == "" || !strings.HasPrefix(n.Bridge, "sk") {
		return fmt.Errorf("%s is not a skiff data directory: its configuration does not describe a node", o.Dir)
	}
	if os.Geteuid() != 0 {
		return errors.New("skiff down must run as root")
	}
	if n.PartOf != "" {
		return fmt.Errorf("%s belongs to the additional node %s of a cluster; remove it with skiff node rm %s", o.Dir, n.NodeName, n.NodeName)
	}
	c, err := config.Load(o.Dir)
	if errors.Is(err, fs.ErrNotExist) { // a node that joined
		c, err = &config.Config{ID: n.ClusterID}, nil
	}
	if err != nil {
		return err
	}
	p := config.Paths{Dir: o.Dir}
	s := newSteps(o.Progress)
	if original := runningOriginal(c, p); original != "" {
		fmt.Fprintf(o.Progress, "%s is a copy of the cluster in %s, which keeps running\n", p.Dir, original)
		if !o.Purge {
			return nil
		}
		return s.run("data removed", func() error { return purge(p, o.Progress) })
	}
	stop := func(role config.Role) func() error {
		return func() error { return process.Stop(ctx, p.Lock(role), 20*time.Second) }
	}
	nodesErr := endNodes(ctx, c, p)
	if nodesErr == nil && len(c.Nodes) > 0 {
		s.done("additional nodes stopped")
	}
	if err := errors.Join(s.run("node process stopped", stop(config.Node)), s.run("control plane stopped", stop(config.ControlPlane))); err != nil {
		return errors.Join(nodesErr, err)
	}
	leftover := errors.Join(
		s.run("containers stopped", func() error { return node.PurgeContainers(ctx, n, p) }),
		s.run("network removed", func() error { return errors.Join(node.RemoveNodeProxyRules(n, p), node.RemovePodNetwork(n, p)) }),
	)
	inUse := errors.Join(nodesErr, s.run("mounts and cgroups removed", func() error {
		return errors.Join(teardown.Unmount(p), teardown.RemoveCgroups(n))
	}))
	switch {
	case !o.Purge:
		return errors.Join(leftover, inUse)
	case inUse != nil:
		return fmt.Errorf("%w; the data was kept, so that this command can be repeated", errors.Join(leftover, inUse))
	}
	return errors.Join(leftover, s.run("data removed", func() error { return errors.Join(purge(p, o.Progress), forgetElsewhere(c.ID)) }))
}

// runningOriginal returns the directory of a running cluster that p is a copy of, or "". The
// containers, links and cgroups that the copy names belong to that cluster.
func runningOriginal(c *config.Config, p config.Paths) string {
	if running, _ := anyRunning(p); running {
		return ""
	}
	for _, other := range hostnet.OtherClusters(p.Dir) {
		if other.ID != c.ID {
			continue
		}
		if running, _ := anyRunning(config.Paths{Dir: other.Dir}); running {
			return other.Dir
		}
	}
	return ""
}

// purge removes skiff's files from a data directory and reports the others.
func purge(p config.Paths, progress io.Writer) error {
	kept, err := teardown.Purge(p)
	for _, path := range kept {
		fmt.Fprintf(progress, "  kept %s: not created by skiff\n", path)
	}
	return err
}
