package config

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"os"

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
				log.Warn("port of the host leads to a node that is not there", "port", m.HostPort, "node", m.Node)
				continue
			}
			to = s.Addresses[0]
		}
		out = append(out, m.To(to))
	}
	return out
}

func (c *Config) Settings(role Role) string {
	var what any
	switch role {
	case ControlPlane:
		what = c.APIServerArgs
		if len(c.APIServerArgs) == 0 {
			what = nil
		}
		if len(c.LoadBalancerPools) > 0 {
			what = []any{c.APIServerArgs, c.LoadBalancerPools}
		}
	case Node:
		all := []any{c.PortMappings(slog.New(slog.DiscardHandler)), c.Registries}
		if c.PodNetwork.NoPolicy { // so that what ran before there was the setting is not outdated
			all = append(all, "no network policies")
		}
		if m := c.PodNetwork.EffectiveProxyMode(); m != ProxyNFTables {
			all = append(all, "proxy mode "+m)
		}
		what = all
	}
	text, err := json.Marshal(what)
	if err != nil { // these types always encode
		panic(err)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// NoteSettings is called by a role that starts.
func (c *Config) NoteSettings(p Paths, role Role) error {
	if err := os.WriteFile(p.Settings(role), []byte(c.Settings(role)), 0o600); err != nil {
		return fmt.Errorf("note settings: %w", err)
	}
	return nil
}

func SameSettings(a, b any) bool {
	x, err1 := json.Marshal(a)
	y, err2 := json.Marshal(b)
	return err1 == nil && err2 == nil && string(x) == string(y)
}
