package node

import (
	"errors"
	"io/fs"
	"log/slog"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/cluster/portmap"
	"github.com/skiff-k8s/skiff/component"
)

// newPortMaps makes what passes on the host's ports; nil: there are none.
func newPortMaps(c *config.Config, log *slog.Logger) (component.Component, error) {
	mappings := c.PortMappings(log)
	if len(mappings) == 0 {
		return nil, nil
	}
	return portmap.New(mappings, log)
}

// addPortMaps adds to the first node's process what it does for the host: a node that joined has
// no cluster.json.
func addPortMaps(group *component.Group, n *config.NodeConfig, p config.Paths, log *slog.Logger) error {
	c, err := config.Load(p.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return settings.OfNode(n, nil).Record(p, config.Node)
	}
	if err != nil {
		return err
	}
	if err := settings.OfNode(n, c).Record(p, config.Node); err != nil {
		return err
	}
	maps, err := newPortMaps(c, log.With("component", "ports"))
	if err != nil || maps == nil {
		return err
	}
	group.Add(component.Member{Name: "ports", Component: maps, Background: true})
	return nil
}
