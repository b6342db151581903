package routes

import (
	"net/netip"
	"slices"
)

// size is the family and length of a CIDR.
type size struct {
	v6   bool
	bits int
}

func sizeOf(c netip.Prefix) size { return size{c.Addr().Is6(), c.Bits()} }

// index adds (by 1) or removes (by -1) a peer's entries in sizes and macs, and returns the nodes
// that share its MAC address.
func (n *nodes) index(p peer, by int) []string {
	for _, c := range p.podCIDRs {
		if n.sizes[sizeOf(c)] += by; n.sizes[sizeOf(c)] == 0 {
			delete(n.sizes, sizeOf(c))
		}
	}
	if p.tunnel == nil {
		return nil
	}
	m := p.tunnel.MAC
	if by > 0 {
		n.macs[m] = append(n.macs[m], p.name)
	} else if n.macs[m] = slices.DeleteFunc(n.macs[m], func(name string) bool { return name == p.name }); len(n.macs[m]) == 0 {
		delete(n.macs, m)
	}
	return slices.Clone(n.macs[m])
}

// rivals returns the nodes that claim c, or a usable CIDR that overlaps it.
func (n *nodes) rivals(c netip.Prefix) []string {
	out := slices.Clone(n.claims[c])
	add := func(other netip.Prefix) {
		if names := n.claims[other]; len(names) > 0 && n.self.check(other) == nil {
			out = append(out, names...)
		}
	}
	narrower := false
	for s := range n.sizes {
		if s.v6 != c.Addr().Is6() {
			continue
		}
		if narrower = narrower || s.bits > c.Bits(); s.bits < c.Bits() {
			add(netip.PrefixFrom(c.Addr(), s.bits).Masked())
		}
	}
	if narrower {
		for other := range n.claims {
			if other.Bits() > c.Bits() && c.Contains(other.Addr()) {
				add(other)
			}
		}
	}
	return out
}

// macOwner returns the node that may use a VXLAN MAC address: the one whose name yields it, or
// else the oldest that publishes it.
func (n *nodes) macOwner(m mac) string {
	names := n.macs[m]
	if len(names) == 1 {
		return names[0]
	}
	if i := slices.IndexFunc(names, func(name string) bool { return macOf(n.clusterID, name) == m }); i >= 0 {
		return names[i]
	}
	return slices.MinFunc(names, func(a, b string) int { return n.peers[a].before(n.peers[b]) })
}
