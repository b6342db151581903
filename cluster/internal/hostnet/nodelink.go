package hostnet

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/host/netlink"
	"github.com/skiff-k8s/skiff/host/nft"
)

// NodeLink is the name of the bridge that joins further nodes to this host, and of the
// table that gives them the host's address to the outside.
func NodeLink(c *config.Config) string { return c.Bridge + "l" }

// NodePort is the host's end of a further node's link. Link names have at most 15 bytes.
func NodePort(c *config.Config, name string) string {
	sum := sha256.Sum256([]byte(name))
	return NodeLink(c) + hex.EncodeToString(sum[:])[:8]
}

// HostOf is the host's address in a subnet of nodes.
func HostOf(subnet netip.Prefix) netip.Addr { return subnet.Masked().Addr().Next() }

// EnsureNodeLink makes the bridge and all that lets the nodes behind it reach the outside. Idempotent.
func EnsureNodeLink(c *config.Config) error {
	if err := netlink.EnsureBridge(nodeBridge(c)); err != nil {
		return err
	}
	for _, s := range c.NodeSubnets {
		if _, err := masqueradeNodes(c, s); err != nil {
			return err
		}
	}
	return configureNodeLink(c)
}

func nodeBridge(c *config.Config) netlink.Bridge {
	b := netlink.Bridge{Name: NodeLink(c)}
	for _, s := range c.NodeSubnets {
		b.Addresses = append(b.Addresses, netip.PrefixFrom(HostOf(s), s.Bits()))
	}
	return b
}

// configureNodeLink sets the sysctls and neighbour proxy entries of the bridge.
func configureNodeLink(c *config.Config) error {
	b := nodeBridge(c)
	for _, s := range c.NodeSubnets {
		set := [][2]string{
			{"net/ipv4/ip_forward", "1"},
			// What comes from a node's pods may go back another way, through a Service.
			{"net/ipv4/conf/" + b.Name + "/rp_filter", "0"},
			// A redirect would lead around the host, and with it around connection tracking.
			{"net/ipv4/conf/" + b.Name + "/send_redirects", "0"},
		}
		if s.Addr().Is6() {
			set = [][2]string{{"net/ipv6/conf/all/forwarding", "1"}, {"net/ipv6/conf/" + b.Name + "/proxy_ndp", "1"}}
		}
		for _, kv := range set {
			if err := setSysctl(kv[0], kv[1]); err != nil {
				return err
			}
		}
	}
	// Nodes have routes via the first one's address as if it were on the link.
	for _, ip := range c.NodeIPs {
		if !ip.Is6() {
			continue
		}
		if err := netlink.EnsureNeighborProxy(b.Name, ip); err != nil {
			return err
		}
	}
	return nil
}

// masqueradeNodes gives what nodes send to the outside the host's address: nobody there knows their
// subnet. Pods' traffic has its node's address by then.
func masqueradeNodes(c *config.Config, subnet netip.Prefix) (*nft.Managed, error) {
	rule := nft.Rule{nft.InPrefix{Field: nft.Saddr, Prefix: subnet}, nft.InPrefix{Field: nft.Daddr, Prefix: subnet, Not: true}}
	for _, pods := range c.Node().PodCIDRs {
		if pods.Addr().Is6() == subnet.Addr().Is6() {
			rule = append(rule, nft.InPrefix{Field: nft.Daddr, Prefix: pods, Not: true})
		}
	}
	table := nft.NewManaged(familyOf(subnet), NodeLink(c))
	err := table.Replace(func(batch *nft.Batch) {
		batch.AddChains(nft.Chain{
			Name: "egress", Hook: &nft.Hook{Type: "nat", Point: "postrouting", Priority: 100},
			Rules: []nft.Rule{append(rule, nft.Masquerade{})},
		})
	})
	if err != nil {
		return nil, fmt.Errorf("masquerade nodes' traffic: %w", err)
	}
	return table, nil
}

func familyOf(p netip.Prefix) nft.Family {
	if p.Addr().Is6() {
		return nft.IPv6
	}
	return nft.IPv4
}

// EnsureNamespace makes a further node's network namespace and its link. Idempotent.
func EnsureNamespace(c *config.Config, p config.Paths, s config.NodeSpec) error {
	path := p.NetNS(s.Name)
	if err := netlink.EnsureNamespace(path); err != nil {
		return err
	}
	return netlink.EnsureUplink(uplink(c, p, s))
}

func uplink(c *config.Config, p config.Paths, s config.NodeSpec) netlink.Uplink {
	u := netlink.Uplink{Bridge: NodeLink(c), HostLink: NodePort(c, s.Name), NetNS: p.NetNS(s.Name), Link: "eth0"}
	for i, a := range s.Addresses {
		u.Addresses = append(u.Addresses, netip.PrefixFrom(a, c.NodeSubnets[i].Bits()))
		u.Gateways = append(u.Gateways, HostOf(c.NodeSubnets[i]))
	}
	u.OnLink = append(u.OnLink, c.Node().NodeIPs...)
	return u
}

func RemoveNamespace(c *config.Config, p config.Paths, name string) error {
	return errors.Join(netlink.RemoveLink(NodePort(c, name)), netlink.RemoveNamespace(p.NetNS(name)))
}

func RemoveNodeLink(c *config.Config, p config.Paths) error {
	isPort := func(name string) bool { return strings.HasPrefix(name, NodeLink(c)) }
	err := os.Remove(filepath.Dir(p.NetNS("x")))
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return errors.Join(netlink.RemoveBridge(NodeLink(c), isPort), nft.Remove(nft.IPv4, NodeLink(c)), nft.Remove(nft.IPv6, NodeLink(c)), err)
}

func setSysctl(name, value string) error {
	path := filepath.Join("/proc/sys", name)
	if have, err := os.ReadFile(path); err == nil && strings.TrimSpace(string(have)) == value {
		return nil
	}
	if err := os.WriteFile(path, []byte(value), 0o644); err != nil {
		return fmt.Errorf("set sysctl %s=%s: %w", strings.ReplaceAll(name, "/", "."), value, err)
	}
	return nil
}
