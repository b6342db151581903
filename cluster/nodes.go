package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
	"github.com/skiff-k8s/skiff/cluster/process"
)

// maxNodes is how many host addresses the smallest subnet of nodes (a /24) has, the
// host's own left out.
const maxNodes = 253

// growNodes makes it a cluster of n nodes in all, further ones named after the first.
func growNodes(c *config.Config, n int) error {
	if have := 1 + len(c.Staying()); n < have {
		return fmt.Errorf("--nodes %d: the cluster has %d; remove nodes with skiff node rm (skiff node ls shows them)", n, have)
	}
	for 1+len(c.Staying()) < n {
		c.Nodes = append(c.Nodes, config.NodeSpec{Name: freeNodeName(c)})
	}
	return nil
}

func freeNodeName(c *config.Config) string {
	for i := 2; ; i++ {
		if name := fmt.Sprintf("%s-%d", c.NodeName, i); c.Spec(name) == nil {
			return name
		}
	}
}

// placeNodes checks the further nodes and gives those a place on the link that have none.
// The link's subnets are none that others have.
func placeNodes(c *config.Config, p config.Paths, taken []hostnet.Claim) error {
	if len(c.Nodes) == 0 {
		return nil
	}
	if len(c.Nodes) > maxNodes {
		return fmt.Errorf("%d additional nodes exceed the limit of %d per host", len(c.Nodes), maxNodes)
	}
	if len(c.NodeSubnets) == 0 {
		var err error
		if c.NodeSubnets, err = hostnet.NodeSubnets(c, taken); err != nil {
			return err
		}
	}
	for i := range c.Nodes {
		s := &c.Nodes[i]
		if errs := validation.IsDNS1123Subdomain(s.Name); len(errs) > 0 {
			return fmt.Errorf("node name %q: %s", s.Name, strings.Join(errs, "; "))
		}
		if s.Name == c.NodeName || c.Spec(s.Name) != s {
			return fmt.Errorf("node name %s: taken by a node of this cluster; skiff node ls shows them", s.Name)
		}
		if n := len(p.NodeDir(s.Name).CRISocket()); n > config.MaxSocketPath {
			return fmt.Errorf("node name %q: too long by %d bytes for a unix socket below %s; choose a shorter one", s.Name, n-config.MaxSocketPath, p.Dir)
		}
		if err := config.ValidateNode(s.Labels, s.Taints); err != nil {
			return fmt.Errorf("node %s: %w", s.Name, err)
		}
		if len(s.Addresses) == len(c.NodeSubnets) {
			continue
		}
		s.Addresses = nil
		for f, subnet := range c.NodeSubnets {
			a := hostnet.HostOf(subnet).Next()
			for slices.ContainsFunc(c.Nodes, func(o config.NodeSpec) bool { return f < len(o.Addresses) && o.Addresses[f] == a }) {
				a = a.Next()
			}
			s.Addresses = append(s.Addresses, a)
		}
	}
	return nil
}

// changing holds the cluster's configuration and set of nodes for this process. What else
// would change them is told who is at work.
func changing(p config.Paths) (release func(), err error) {
	if err := os.MkdirAll(p.Run(), 0o755); err != nil {
		return nil, fmt.Errorf("--data-dir: %w", err)
	}
	lock, err := process.Lock(changeLock(p))
	if errors.Is(err, process.ErrRunning) {
		return nil, fmt.Errorf("another skiff command is changing the cluster in %s: %w; try again when it is done", p.Dir, err)
	}
	if err != nil {
		return nil, err
	}
	return func() { _ = lock.Close() }, nil // the kernel lets go of it in any case
}

func changeLock(p config.Paths) string { return filepath.Join(p.Run(), "change.lock") }
