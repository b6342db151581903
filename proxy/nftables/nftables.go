// Package nftables programs Services as elements of a few maps in one nftables table per
// address family: the rules are the same for one Service and for ten thousand, and one
// changed endpoint changes a handful of elements.
//
// Owns: its tables. Must not: watch anything, decide what a Service means (proxy does).
package nftables

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/clock"

	"github.com/skiff-k8s/skiff/host/nft"
	"github.com/skiff-k8s/skiff/proxy"
	"github.com/skiff-k8s/skiff/proxy/internal/syncloop"
)

// Config configures a Backend.
type Config struct {
	// Table is the name of the tables, one a family.
	Table string
	// ServiceCIDRs and PodCIDRs of the cluster, of pods at most one a family. There is a
	// table for each family of ServiceCIDRs.
	ServiceCIDRs, PodCIDRs []netip.Prefix
	// NodePorts says at which addresses node ports are open.
	NodePorts Where
	// MasqueradeAll has all traffic to cluster IPs come from the node.
	MasqueradeAll bool
	// MasqueradeBit of the packet mark; 0: the default.
	MasqueradeBit uint8
	// NodeIPs are the node's own, which a load balancer's sources may admit.
	NodeIPs []netip.Addr
	Logger  *slog.Logger
	// MasqueradeBitSet makes a MasqueradeBit of 0 mean bit 0.
	MasqueradeBitSet bool
}

// Backend implements proxy.Backend.
type Backend struct {
	families []*family
	loop     *syncloop.Loop
}

// New makes a Backend for the families of the service CIDRs. It touches nothing; the
// first Apply replaces what an earlier process left, in one step.
func New(cfg Config) (*Backend, error) {
	if cfg.Table == "" || len(cfg.ServiceCIDRs) == 0 {
		return nil, errors.New("nftables proxy needs a table name and a service CIDR")
	}
	var bit *uint8
	if cfg.MasqueradeBit != 0 || cfg.MasqueradeBitSet {
		bit = &cfg.MasqueradeBit
	}
	mark, err := syncloop.Mark(bit)
	if err != nil {
		return nil, err
	}
	b := &Backend{loop: syncloop.New(cfg.NodePorts, cfg.NodeIPs, cfg.Logger)}
	for _, v6 := range []bool{false, true} {
		s := scene{v6: v6, nodePorts: cfg.NodePorts, masqueradeBy: mark, masqueradeIn: cfg.MasqueradeAll}
		for _, p := range cfg.ServiceCIDRs {
			if p.Addr().Is6() == v6 {
				s.services = append(s.services, p)
			}
		}
		for _, p := range cfg.PodCIDRs {
			if p.Addr().Is6() == v6 {
				s.pods = p
			}
		}
		if len(s.services) > 0 {
			b.families = append(b.families, newFamily(s, cfg.Table))
		}
	}
	for _, f := range b.families {
		b.loop.Add(f.scene.v6, f)
	}
	return b, nil
}

// Families are those that there are tables of.
func (b *Backend) Families() (out []corev1.IPFamily) { return b.loop.Families() }

// Remove takes the tables away.
func Remove(table string) error {
	return errors.Join(nft.Remove(nft.IPv4, table), nft.Remove(nft.IPv6, table))
}

// SetPrimary tells the addresses of the Node object; the next Apply takes them over.
func (b *Backend) SetPrimary(ips []netip.Addr) { b.loop.SetPrimary(ips) }

// Apply implements proxy.Backend.
func (b *Backend) Apply(changed map[string][]proxy.Port) error { return b.loop.Apply(changed) }

// NodePortAddresses implements proxy.Backend.
func (b *Backend) NodePortAddresses(v6 bool) ([]netip.Addr, error) {
	return b.loop.NodePortAddresses(v6)
}

// Watch calls refresh, which must lead to a call of Apply, whenever another program has removed
// part of what was programmed. It returns when ctx is done.
func (b *Backend) Watch(ctx context.Context, refresh func()) error {
	return b.loop.Watch(ctx, clock.RealClock{}, 0, refresh)
}
