package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/proxy"
	"github.com/skiff-k8s/skiff/proxy/iptables"
	"github.com/skiff-k8s/skiff/proxy/ipvs"
	"github.com/skiff-k8s/skiff/proxy/nftables"
	"github.com/skiff-k8s/skiff/proxy/nodeports"
)

// IPVSConfig is what the mode ipvs has besides.
type IPVSConfig struct {
	// Scheduler chooses among endpoints; empty: rr.
	Scheduler string
	// Exclude are ranges whose virtual services are others'.
	Exclude []netip.Prefix
	// StrictARP answers for an address on the link alone that has it.
	StrictARP bool
	// Timeouts of connections without traffic; 0 leaves the kernel's.
	TCPTimeout, TCPFinTimeout, UDPTimeout time.Duration
}

// proxyRules are what a mode programs.
type proxyRules interface {
	proxy.Backend
	Families() []corev1.IPFamily
	// SetPrimary tells the addresses of the Node object; the next Apply takes them over.
	SetPrimary([]netip.Addr)
	// Watch calls refresh, until ctx ends, when Apply is to be called though no Service has changed.
	Watch(ctx context.Context, refresh func()) error
}

// rules makes what the mode programs.
func (c *ProxyConfig) rules() (proxyRules, error) {
	ports, err := nodeports.Parse(c.NodePorts)
	if err != nil {
		return nil, fmt.Errorf("addresses of node ports: %w", err)
	}
	switch c.Mode {
	case config.ProxyNFTables:
		return nftables.New(nftables.Config{Table: c.Table, ServiceCIDRs: c.ServiceCIDRs, PodCIDRs: c.PodCIDRs, NodePorts: ports,
			NodeIPs: c.NodeIPs, MasqueradeAll: c.MasqueradeAll, MasqueradeBit: c.MasqueradeBit, MasqueradeBitSet: c.MasqueradeBitSet, Logger: c.Logger})
	case config.ProxyIPTables:
		if err := iptables.Usable(); err != nil {
			return nil, fmt.Errorf("--proxy-mode=iptables: %w", err)
		}
		ipt := iptables.Config{ServiceCIDRs: c.ServiceCIDRs, PodCIDRs: c.PodCIDRs, NodePorts: ports, LocalhostNodePorts: c.LocalhostNodePorts,
			NodeIPs: c.NodeIPs, MasqueradeAll: c.MasqueradeAll, SyncPeriod: c.SyncPeriod, Logger: c.Logger}
		if c.MasqueradeBit != 0 || c.MasqueradeBitSet {
			ipt.MasqueradeBit = &c.MasqueradeBit
		}
		return iptables.New(ipt)
	case config.ProxyIPVS:
		if err := errors.Join(iptables.Usable(), ipvs.Usable()); err != nil {
			return nil, fmt.Errorf("--proxy-mode=ipvs: %w", err)
		}
		c.Logger.Warn("the ipvs proxy mode is deprecated upstream; use the nftables mode")
		v := ipvs.Config{ServiceCIDRs: c.ServiceCIDRs, PodCIDRs: c.PodCIDRs, NodePorts: ports, NodeIPs: c.NodeIPs, MasqueradeAll: c.MasqueradeAll,
			Scheduler: c.IPVS.Scheduler, Exclude: c.IPVS.Exclude, StrictARP: c.IPVS.StrictARP, TCPTimeout: c.IPVS.TCPTimeout,
			TCPFinTimeout: c.IPVS.TCPFinTimeout, UDPTimeout: c.IPVS.UDPTimeout, SyncPeriod: c.SyncPeriod, Logger: c.Logger}
		if c.MasqueradeBit != 0 || c.MasqueradeBitSet {
			v.MasqueradeBit = &c.MasqueradeBit
		}
		return ipvs.New(v)
	}
	_, err = config.ParseProxyMode(string(c.Mode))
	return nil, err
}

// maxEndpoints limits one Service's ports x endpoints in the modes whose programming time grows
// with the square of that number; 0 is no limit.
func maxEndpoints(m config.ProxyMode) int {
	if m == config.ProxyNFTables {
		return 0
	}
	return 20_000
}

// minSyncPeriod bounds how often a mode is programmed, unless it says otherwise: each
// change of iptables has a price of its own, whatever its size.
func minSyncPeriod(m config.ProxyMode) time.Duration {
	if m == config.ProxyIPTables {
		return time.Second
	}
	return 0
}

// sharingModes are those of some modes that have chains of a mode's names, and could not go without these.
func sharingModes(m config.ProxyMode, modes []config.ProxyMode) (shared, others []config.ProxyMode) {
	for _, o := range modes {
		if m != config.ProxyNFTables && o != config.ProxyNFTables {
			shared = append(shared, o)
		} else {
			others = append(others, o)
		}
	}
	return shared, others
}

// removeModes takes away what proxies in these modes left.
func removeModes(modes []config.ProxyMode, table string) error {
	var errs []error
	for _, m := range modes {
		errs = append(errs, removeMode(m, table))
	}
	return errors.Join(errs...)
}

func removeMode(m config.ProxyMode, table string) error {
	switch m {
	case config.ProxyIPTables:
		return iptables.Remove()
	case config.ProxyIPVS:
		return ipvs.Remove()
	}
	return nftables.Remove(table)
}

// RemoveProxyRules takes away what proxies that ran alone left in the kernel, in whatever mode.
func RemoveProxyRules(table string) error { return removeModes(config.ProxyModes, table) }

// proxyModesFile lists the modes that a node's proxy has had whose rules may still be there. Rules of
// iptables do not say whose they are: only what is listed is taken away, so that another cluster's
// proxy on this host keeps its own.
func proxyModesFile(p config.Paths) string { return filepath.Join(p.Run(), "proxy-modes") }

func notedProxyModes(p config.Paths) ([]config.ProxyMode, error) {
	text, err := os.ReadFile(proxyModesFile(p))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read saved proxy modes: %w", err)
	}
	var out []config.ProxyMode
	for _, name := range strings.Fields(string(text)) {
		m, err := config.ParseProxyMode(name)
		if err != nil {
			return nil, fmt.Errorf("read saved proxy modes: %s: %w", proxyModesFile(p), err)
		}
		out = append(out, m)
	}
	return out, nil
}

func noteProxyModes(p config.Paths, modes ...config.ProxyMode) error {
	var text strings.Builder
	for _, m := range modes {
		text.WriteString(string(m) + "\n")
	}
	if err := config.WriteIfChanged(proxyModesFile(p), []byte(text.String()), 0o600); err != nil {
		return fmt.Errorf("save proxy modes: %w", err)
	}
	return nil
}

// RemoveNodeProxyRules takes away what the node's proxy left, in all modes that it has had.
func RemoveNodeProxyRules(n *config.NodeConfig, p config.Paths) error {
	modes, err := notedProxyModes(p)
	return errors.Join(err, removeModes(append(modes, config.ProxyNFTables), servicesTable(n)))
}

// changeProxyMode notes that a node's proxy now has a mode. Those that it had before are to be removed; then
// forget is called.
func changeProxyMode(p config.Paths, now config.ProxyMode) (former []config.ProxyMode, forget func() error, err error) {
	had, err := notedProxyModes(p)
	if err != nil {
		return nil, nil, err
	}
	former = slices.DeleteFunc(had, func(m config.ProxyMode) bool { return m == now })
	return former, func() error { return noteProxyModes(p, now) }, noteProxyModes(p, append([]config.ProxyMode{now}, former...)...)
}
