// Package iptables programs Services as rules of iptables, with the chains that upstream's
// kube-proxy makes in its mode of that name, by iptables-restore: what users and network
// plugins know, and what every kernel has.
//
// A change rewrites the chains of the ports that it is about, and takes single rules out of the
// chains that all ports share. All is written anew when that fails, when another program has
// removed any rule, and at the start.
//
// Owns: its chains. Must not: watch anything of the API, decide what a Service means (proxy does).
package iptables

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/clock"

	"github.com/skiff-k8s/skiff/host/iptables"
	"github.com/skiff-k8s/skiff/proxy"
	"github.com/skiff-k8s/skiff/proxy/internal/syncloop"
	"github.com/skiff-k8s/skiff/proxy/nodeports"
)

// syncPeriod is kube-proxy's default (--iptables-sync-period 30s).
const syncPeriod = 30 * time.Second

// Config configures a Backend.
type Config struct {
	// ServiceCIDRs and PodCIDRs of the cluster, of pods at most one a family. Rules are made for
	// each family of ServiceCIDRs.
	ServiceCIDRs, PodCIDRs []netip.Prefix
	// NodePorts says at which addresses node ports are open; LocalhostNodePorts opens them at
	// loopback too, if it is one of these: of IPv4 alone, by the sysctl route_localnet.
	NodePorts          nodeports.Where
	LocalhostNodePorts bool
	// MasqueradeAll has all traffic to cluster IPs come from the node.
	MasqueradeAll bool
	// MasqueradeBit of the packet mark; nil: the default.
	MasqueradeBit *uint8
	// NodeIPs are the node's own, which a load balancer's sources may admit.
	NodeIPs []netip.Addr
	// SyncPeriod is how often rules that the proxy has changed are read back; 0: the default.
	SyncPeriod time.Duration
	// Variant of the programs; nil: the one that the host uses.
	Variant *iptables.Variant
	// ProcSys is where sysctls are; empty is /proc/sys.
	ProcSys string
	// Clock; nil: the real one.
	Clock  clock.WithTicker
	Logger *slog.Logger
}

// Backend implements proxy.Backend.
type Backend struct {
	cfg      Config
	families []*family
	loop     *syncloop.Loop
}

// New makes a Backend for the families of the service CIDRs. It touches nothing.
func New(cfg Config) (*Backend, error) {
	if len(cfg.ServiceCIDRs) == 0 {
		return nil, errors.New("iptables proxy needs a service CIDR")
	}
	if cfg.SyncPeriod == 0 {
		cfg.SyncPeriod = syncPeriod
	}
	if cfg.ProcSys == "" {
		cfg.ProcSys = "/proc/sys"
	}
	if cfg.Clock == nil {
		cfg.Clock = clock.RealClock{}
	}
	mark, err := syncloop.Mark(cfg.MasqueradeBit)
	if err != nil {
		return nil, err
	}
	b := &Backend{cfg: cfg, loop: syncloop.New(cfg.NodePorts, cfg.NodeIPs, cfg.Logger)}
	for _, v6 := range []bool{false, true} {
		s := scene{v6: v6, nodePorts: cfg.NodePorts, masqueradeBy: mark, masqueradeIn: cfg.MasqueradeAll,
			localhost: cfg.LocalhostNodePorts && !v6 && atLoopback(cfg.NodePorts)}
		for _, p := range cfg.PodCIDRs {
			if p.Addr().Is6() == v6 {
				s.pods = p
			}
		}
		for _, p := range cfg.ServiceCIDRs {
			if p.Addr().Is6() == v6 {
				b.families = append(b.families, &family{scene: s, cfg: &b.cfg})
				break
			}
		}
	}
	for _, f := range b.families {
		b.loop.Add(f.scene.v6, f)
	}
	return b, nil
}

// atLoopback tells whether node ports are to be open at an address of IPv4's loopback.
func atLoopback(w nodeports.Where) bool {
	if w.Everywhere(false) {
		return true
	}
	for _, p := range w.Prefixes(false) {
		if p.Overlaps(netip.MustParsePrefix("127.0.0.0/8")) {
			return true
		}
	}
	return false
}

// Families are those that there are rules of.
func (b *Backend) Families() (out []corev1.IPFamily) { return b.loop.Families() }

// SetPrimary tells the addresses of the Node object; the next Apply takes them over.
func (b *Backend) SetPrimary(ips []netip.Addr) { b.loop.SetPrimary(ips) }

// Apply implements proxy.Backend.
func (b *Backend) Apply(changed map[string][]proxy.Port) error { return b.loop.Apply(changed) }

// prepare chooses the programs and reads the sysctl that the rules depend on.
func (f *family) prepare() error {
	if f.cfg.Variant == nil {
		v, err := iptables.Detect()
		if err != nil {
			return err
		}
		f.cfg.Logger.Info("detected the host's iptables", "variant", v)
		f.cfg.Variant = &v
	}
	if f.tool == nil {
		f.tool = iptables.Track(iptables.New(*f.cfg.Variant, f.scene.v6))
	}
	liberal, err := os.ReadFile(filepath.Join(f.cfg.ProcSys, "net/netfilter/nf_conntrack_tcp_be_liberal"))
	f.scene.liberal = err == nil && len(liberal) > 0 && liberal[0] != '0'
	return nil
}

// openLoopback sets the sysctl that node ports on localhost need.
func (f *family) openLoopback() error {
	if !f.scene.localhost {
		return nil
	}
	if err := os.WriteFile(filepath.Join(f.cfg.ProcSys, "net/ipv4/conf/all/route_localnet"), []byte("1"), 0o644); err != nil {
		return fmt.Errorf("open node ports on localhost (disable with --iptables-localhost-nodeports=false): %w", err)
	}
	return nil
}

// NodePortAddresses implements proxy.Backend.
func (b *Backend) NodePortAddresses(v6 bool) ([]netip.Addr, error) {
	return b.loop.NodePortAddresses(v6)
}

// Watch calls refresh, which must lead to a call of Apply, whenever another program has removed
// part of what was programmed. It returns when ctx is done.
func (b *Backend) Watch(ctx context.Context, refresh func()) error {
	return b.loop.Watch(ctx, b.cfg.Clock, b.cfg.SyncPeriod, refresh)
}
