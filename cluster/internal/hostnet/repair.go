package hostnet

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"slices"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/process"
	"github.com/skiff-k8s/skiff/host/netlink"
	"github.com/skiff-k8s/skiff/host/nft"
	"github.com/skiff-k8s/skiff/internal/repair"
)

// RepairNodeLinks restores the bridge, links, routes and rules that connect the cluster's
// additional nodes whenever another program removes them, until ctx is done.
func RepairNodeLinks(ctx context.Context, p config.Paths, log *slog.Logger) error {
	r := &linkRepairer{paths: p}
	defer r.reset()
	check := repair.Check{Name: "links of additional nodes", Logger: log, Repair: func() (bool, error) {
		repaired, err := r.repair()
		if err != nil {
			r.reset()
		}
		return repaired, err
	}}
	return check.Run(ctx)
}

type linkRepairer struct {
	paths  config.Paths
	file   fs.FileInfo // that config was read from
	config *config.Config

	nodes   []string           // those that changes covers
	changes []*netlink.Changes // of the host's namespace and each node's
	tables  map[netip.Prefix]*nft.Managed
}

func (r *linkRepairer) reset() {
	for _, c := range r.changes {
		c.Close()
	}
	r.nodes, r.changes, r.tables = nil, nil, nil
}

// running reports whether a node's process runs. skiff stops it before removing the node's link.
func (r *linkRepairer) running(node string) bool {
	pid, err := process.Running(r.paths.NodeDir(node).Lock(config.Node))
	return err == nil && pid != 0
}

func (r *linkRepairer) runningNodes() (nodes []config.NodeSpec, err error) {
	file, err := os.Stat(r.paths.Config())
	if errors.Is(err, fs.ErrNotExist) { // this node joined a cluster
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if r.file == nil || !os.SameFile(file, r.file) || !file.ModTime().Equal(r.file.ModTime()) {
		c, err := config.Load(r.paths.Dir)
		if err != nil {
			return nil, err
		}
		r.reset()
		r.file, r.config = file, c
	}
	for _, s := range r.config.Staying() {
		if r.running(s.Name) {
			nodes = append(nodes, s)
		}
	}
	return nodes, nil
}

// linksChanged reports whether links, addresses or routes may have changed since the last call.
func (r *linkRepairer) linksChanged(nodes []config.NodeSpec) (changed bool, err error) {
	if slices.EqualFunc(nodes, r.nodes, func(s config.NodeSpec, name string) bool { return s.Name == name }) {
		for _, c := range r.changes {
			changed = c.Pending() || changed
		}
		return changed, nil
	}
	r.reset()
	r.tables = map[netip.Prefix]*nft.Managed{}
	open := func() error {
		c, err := netlink.OpenChanges()
		if err == nil {
			r.changes = append(r.changes, c)
		}
		return err
	}
	err = open()
	for _, s := range nodes {
		r.nodes = append(r.nodes, s.Name)
		err = errors.Join(err, netlink.InNamespace(r.paths.NetNS(s.Name), open))
	}
	return true, err
}

func (r *linkRepairer) repair() (repaired bool, err error) {
	nodes, err := r.runningNodes()
	if len(nodes) == 0 {
		r.reset()
		return false, err
	}
	note := func(did bool, failure error) { repaired, err = repaired || did, errors.Join(err, failure) }
	changed, err := r.linksChanged(nodes)
	if changed {
		note(r.repairLinks(nodes))
	}
	if !slices.ContainsFunc(r.nodes, r.running) {
		return repaired, nil
	}
	note(false, configureNodeLink(r.config))
	for _, subnet := range r.config.NodeSubnets {
		if table := r.tables[subnet]; table != nil {
			note(table.Repair())
			continue
		}
		table, failure := masqueradeNodes(r.config, subnet)
		r.tables[subnet] = table
		note(false, failure)
	}
	return repaired, err
}

// repairLinks asks whether a node runs after it finds damage, so that it does not undo a removal.
func (r *linkRepairer) repairLinks(nodes []config.NodeSpec) (repaired bool, err error) {
	bridge := nodeBridge(r.config)
	intact, err := netlink.LinkIntact(bridge.Name, bridge.Addresses)
	if err == nil && !intact && slices.ContainsFunc(r.nodes, r.running) {
		repaired, err = true, netlink.EnsureBridge(bridge)
	}
	for _, s := range nodes {
		link := uplink(r.config, r.paths, s)
		intact, failure := link.Intact()
		if failure == nil && !intact && r.running(s.Name) {
			repaired, failure = true, netlink.EnsureUplink(link)
		}
		err = errors.Join(err, failure)
	}
	return repaired && err == nil, err
}
