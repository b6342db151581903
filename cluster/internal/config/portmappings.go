package config

import (
	"log/slog"
	"net/netip"

	"github.com/skiff-k8s/skiff/cluster/portmap"
)

func (m PortMapping) To(node netip.Addr) portmap.Mapping {
	listen := m.Listen
	if !listen.IsValid() {
		listen = netip.IPv6Unspecified()
	}
	return portmap.Mapping{Protocol: m.Protocol, Listen: netip.AddrPortFrom(listen, m.HostPort), Target: netip.AddrPortFrom(node, m.NodePort)}
}

// PortMappings are those of the cluster with the addresses of their nodes. One whose node has gone
// leads nowhere.
func (c *Config) PortMappings(log *slog.Logger) []portmap.Mapping {
	var out []portmap.Mapping
	for _, m := range c.Ports {
		to := c.NodeIPs[0]
		if m.Node != "" && m.Node != c.NodeName {
			s := c.Spec(m.Node)
			if s == nil || len(s.Addresses) == 0 {
				log.Warn("host port is mapped to a node that does not exist", "port", m.HostPort, "node", m.Node)
				continue
			}
			to = s.Addresses[0]
		}
		if to == c.NodeIPs[0] && m.HostPort == m.NodePort {
			// The first node's address is the host's, so listening there would forward to itself.
			if m.Listen == to {
				continue
			}
			if !m.Listen.IsValid() || m.Listen.IsUnspecified() {
				m.Listen = netip.MustParseAddr("127.0.0.1")
			}
		}
		out = append(out, m.To(to))
	}
	return out
}
