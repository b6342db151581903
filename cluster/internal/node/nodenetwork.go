package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/skiff-k8s/skiff/cluster/addons"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/internal/repair"
	"github.com/skiff-k8s/skiff/network/bridge"
	"github.com/skiff-k8s/skiff/network/dns"
	"github.com/skiff-k8s/skiff/network/hostport"
	"github.com/skiff-k8s/skiff/network/routes"
)

func bridgeConfig(n *config.NodeConfig, p config.Paths) bridge.Config {
	return bridge.Config{Name: n.Bridge, StateDir: p.Network(), ClusterCIDRs: n.PodCIDRs}
}

func hostPortConfig(n *config.NodeConfig, p config.Paths) hostport.Config {
	return hostport.Config{Table: n.Bridge + "-hostports", StateDir: p.Network(), Link: n.Bridge}
}

// servicesTable is the name of the proxy's nftables table.
func servicesTable(n *config.NodeConfig) string { return n.Bridge + "-services" }

// podNetwork gives the bridge the pod CIDRs of this node as the API has them, serves DNS at the
// bridge's addresses, and leads to the pods of other nodes.
type podNetwork struct {
	node   string
	bridge *bridge.Bridge
	dns    *dns.Server
	nodes  informers.SharedInformerFactory
	routes *routes.Router
	notice dnsNotice
	zone   func(string) // told the node's zone
	log    *slog.Logger

	redirect *dns.Redirect
}

// newPodNetwork watches the nodes through a factory of its own, which Run starts.
func newPodNetwork(n *config.NodeConfig, p config.Paths, client kubernetes.Interface, b *bridge.Bridge, server *dns.Server, zone func(string), log *slog.Logger) (*podNetwork, error) {
	nodes := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithTransform(podNetworkNode))
	r, err := newRoutes(n, p, client, nodes, b, log)
	if err != nil {
		return nil, err
	}
	notice := dnsNotice{publish: func(ctx context.Context, text string) error {
		return annotateNode(ctx, client, n.NodeName, addons.DNSAnnotation, text)
	}}
	return &podNetwork{node: n.NodeName, bridge: b, dns: server, zone: zone, log: log, nodes: nodes, routes: r, notice: notice, redirect: newDNSRedirect(n)}, nil
}

// Run blocks until ctx ends.
func (n *podNetwork) Run(ctx context.Context) error {
	seen := make(chan ownNode, 1)
	latest := func(o any) {
		node, ok := o.(*corev1.Node)
		if !ok || node.Name != n.node {
			return
		}
		n.zone(node.Labels[corev1.LabelTopologyZone])
		parsed, err := config.ParsePrefixes(node.Spec.PodCIDRs)
		if err != nil {
			n.log.Error("read pod CIDRs of the node", "err", err)
			return
		}
		select { // only the newest counts; this is the one sender
		case <-seen:
		default:
		}
		seen <- ownNode{cidrs: parsed, dns: node.Annotations[addons.DNSAnnotation]}
	}
	inf := n.nodes.Core().V1().Nodes().Informer()
	if _, err := inf.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: latest, UpdateFunc: func(_, o any) { latest(o) }}); err != nil {
		return fmt.Errorf("watch node: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	n.nodes.StartWithContext(ctx)

	routed := make(chan error, 1)
	go func() { routed <- n.routes.Run(ctx) }()
	err := n.follow(ctx, seen, routed)
	cancel()
	return errors.Join(err, <-routed)
}

// ownNode is what the pod network reads of this machine's Node.
type ownNode struct {
	cidrs []netip.Prefix
	dns   string
}

// follow the pod CIDRs of this node until ctx ends, or the routes fail.
func (n *podNetwork) follow(ctx context.Context, seen <-chan ownNode, routed chan error) error {
	servers := newServers(n.dns, n.redirect, n.log)
	defer servers.stop()
	var set []netip.Prefix
	for {
		var retry <-chan time.Time
		if len(set) > 0 {
			if err := n.bridge.SetPodCIDRs(set); err != nil {
				n.log.Error("set up the pod network", "err", err)
				retry = time.After(time.Second)
			} else {
				set = nil
			}
		}
		if err := servers.follow(ctx, n.bridge.Gateways()); err != nil { // at first, as the last run left it
			n.log.Error("cannot serve DNS; retrying", "err", err)
			retry = time.After(time.Second)
		}
		if err := n.notice.tell(ctx, servers.addresses()); err != nil && ctx.Err() == nil {
			n.log.Warn("cannot publish this node's DNS addresses", "err", err)
			retry = time.After(time.Second)
		}
		select {
		case own := <-seen:
			n.notice.known(own.dns)
			if len(own.cidrs) > 0 && !samePrefixes(own.cidrs, n.bridge.PodCIDRs()) {
				set = own.cidrs
			}
		case <-retry:
			continue
		case err := <-routed:
			routed <- err
			return nil // err is Run's to tell
		case <-ctx.Done():
			return nil
		}
		select { // the routes know the MTU
		case <-n.routes.First():
		case err := <-routed:
			routed <- err
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

func samePrefixes(a, b []netip.Prefix) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i].Masked() != b[i].Masked() {
			return false
		}
	}
	return true
}

// upstreamResolvers are the host's, as address:port.
func upstreamResolvers(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the host's resolvers: %w", err)
	}
	var out []string
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) >= 2 && f[0] == "nameserver" {
			if a, err := netip.ParseAddr(f[1]); err == nil {
				out = append(out, netip.AddrPortFrom(a, config.DNSPort).String())
			}
		}
	}
	return out, nil
}

// openFirewall keeps the node's traffic allowed in the host's iptables rules.
func openFirewall(n *config.NodeConfig, log *slog.Logger) component.Func {
	return func(ctx context.Context) error {
		firewall := hostnet.NewFirewall(n)
		check := repair.Check{Name: "host firewall rules", Logger: log, Repair: func() (bool, error) {
			changed, err := firewall.Open()
			if changed {
				log.Info("updated the rules that let pod traffic through the host's firewall")
			}
			return false, err
		}}
		check.Once()
		return check.Run(ctx)
	}
}
