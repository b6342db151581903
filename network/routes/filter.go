package routes

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/host/nft"
)

// filter lets only nodes send VXLAN packets of this cluster's network. Anyone else could wrap
// packets with any pod's source address and so bypass NetworkPolicies. The rules match the VNI
// because other overlays on the host may share the UDP port.
type filter struct {
	cfg    Config
	tables [2]*nft.Managed // by nft.Family
	nodes  []netip.Addr    // as programmed, if known
	known  bool
	stale  bool // a node has changed since
}

const setNodes = "nodes"

func filterTable(link string) string { return link + "-vxlan" }

func newFilter(cfg Config) *filter {
	name := filterTable(cfg.Link)
	return &filter{cfg: cfg, tables: [2]*nft.Managed{nft.NewManaged(nft.IPv4, name), nft.NewManaged(nft.IPv6, name)}}
}

// senders returns the sorted addresses of all nodes, or none if no other node can use VXLAN. A
// node without a VXLAN link of its own still has to keep its pods away from other nodes' ports.
func (n *nodes) senders() []netip.Addr {
	out, used := slices.Clone(n.self.ips), false
	for _, p := range n.peers {
		out, used = append(out, p.ips...), used || p.tunnel != nil
	}
	if !used {
		return nil
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// update follows the nodes. It removes the tables only if all nodes are known.
func (f *filter) update(n *nodes, synced bool) error {
	if f.known && !f.stale {
		return nil
	}
	senders := n.senders()
	if len(senders) == 0 && !synced {
		return nil
	}
	f.stale = false
	return f.allow(senders)
}

func (f *filter) allow(nodes []netip.Addr) error {
	if f.known && slices.Equal(nodes, f.nodes) {
		return nil
	}
	var errs []error
	for family, table := range f.tables {
		v6 := nft.Family(family) == nft.IPv6
		var elements []nft.Element
		for _, a := range nodes {
			if a.Is6() == v6 {
				elements = append(elements, nft.Element{Key: nft.Addr(a)})
			}
		}
		if len(elements) == 0 {
			errs = append(errs, table.Remove())
			continue
		}
		errs = append(errs, table.Replace(func(b *nft.Batch) {
			b.AddSet(nft.Set{Name: setNodes, Key: []nft.Field{nft.Saddr}})
			b.AddChains(f.chains(v6)...)
			b.AddElements(setNodes, elements)
		}))
	}
	err := errors.Join(errs...)
	if f.nodes, f.known = nodes, err == nil; err != nil {
		return fmt.Errorf("restrict the VXLAN port to nodes: %w", err)
	}
	return nil
}

func (f *filter) chains(v6 bool) []nft.Chain {
	const vniOffset = 8 + 4 // after the UDP header and the VXLAN flags
	vni := f.cfg.VNI
	drop := func(conditions ...nft.Statement) nft.Rule {
		return slices.Concat(nft.Rule{
			nft.Is(nft.Proto, nft.Protocol(unix.IPPROTO_UDP)), nft.Is(nft.Dport, nft.Port(f.cfg.Port)),
			nft.Transport{Offset: vniOffset, Value: []byte{byte(vni >> 16), byte(vni >> 8), byte(vni)}},
		}, conditions, nft.Rule{nft.Drop{}})
	}
	source, podLink := []nft.Field{nft.Saddr}, nft.FromLinkNamed(f.cfg.PodLink)
	input := []nft.Rule{drop(nft.InSet{Key: source, Set: setNodes, Not: true}), drop(podLink)}

	// The receiver cannot recognize packets that leave this node with a node's address: forged by
	// a pod, masqueraded for a Service, or masqueraded on their way out of the pod network.
	translated := drop(nft.Equal{Field: nft.CtStatus, Mask: nft.CtDNAT, Value: nft.CtDNAT})
	forward := []nft.Rule{drop(podLink, nft.InSet{Key: source, Set: setNodes}), translated}
	fromPods := []nft.Statement{podLink}
	var leaving []nft.Statement
	for _, c := range f.cfg.ClusterCIDRs {
		if c.Addr().Is6() == v6 {
			fromPods = append(fromPods, nft.InPrefix{Field: nft.Saddr, Prefix: c})
			leaving = append(leaving, nft.InPrefix{Field: nft.Daddr, Prefix: c, Not: true})
		}
	}
	for _, from := range fromPods {
		forward = append(forward, drop(append([]nft.Statement{from}, leaving...)...))
	}
	// IPVS sends what it forwards through the output hook, still with the client's address.
	output := []nft.Rule{drop(nft.Equal{Field: nft.SaddrType, Value: nft.AddrTypeLocal, Not: true}), translated}
	chain := func(point string, rules []nft.Rule) nft.Chain {
		return nft.Chain{Name: point, Hook: &nft.Hook{Type: "filter", Point: point}, Rules: rules}
	}
	return []nft.Chain{chain("input", input), chain("forward", forward), chain("output", output)}
}

func (f *filter) repair() (bool, error) {
	v4, err4 := f.tables[nft.IPv4].Repair()
	v6, err6 := f.tables[nft.IPv6].Repair()
	return v4 || v6, errors.Join(err4, err6)
}
