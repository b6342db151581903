package node

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/containers"
	"github.com/skiff-k8s/skiff/internal/decodelimit"
	"github.com/skiff-k8s/skiff/network/cni"
)

func cniConfig(n *config.NodeConfig, p config.Paths, log *slog.Logger) cni.Config {
	c := cni.Config{ConfDir: n.PodNetwork.CNIConfDir, BinDirs: n.PodNetwork.CNIBinDirs, StateDir: filepath.Join(p.Network(), "cni"), Logger: log}
	if c.ConfDir == "" {
		c.ConfDir = p.CNI()
	}
	if len(c.BinDirs) == 0 {
		c.BinDirs = []string{"/opt/cni/bin", "/usr/lib/cni"}
	}
	return c
}

// Annotations by which a pod limits its bandwidth, as upstream's.
const (
	ingressBandwidth = "kubernetes.io/ingress-bandwidth"
	egressBandwidth  = "kubernetes.io/egress-bandwidth"
)

// cniSandbox is a sandbox in CNI's words.
func cniSandbox(s containers.Sandbox) (cni.Sandbox, error) {
	out := cni.Sandbox{ID: s.ID, Namespace: s.Namespace, Name: s.Name, UID: s.UID, NetNS: s.NetNSPath}
	for _, m := range s.PortMappings {
		if m.GetHostPort() != 0 {
			out.Ports = append(out.Ports, cni.Port{
				HostPort: m.GetHostPort(), ContainerPort: m.GetContainerPort(), HostIP: m.GetHostIp(), Protocol: strings.ToLower(m.GetProtocol().String()),
			})
		}
	}
	if d := s.DNS; d != nil {
		out.DNS = cni.DNS{Servers: d.GetServers(), Searches: d.GetSearches(), Options: d.GetOptions()}
	}
	var err error
	if out.Ingress, err = bandwidth(s.Annotations, ingressBandwidth); err != nil {
		return cni.Sandbox{}, err
	}
	out.Egress, err = bandwidth(s.Annotations, egressBandwidth)
	return out, err
}

// Bounds of a bandwidth limit, in bits a second, as upstream has them.
var minBandwidth, maxBandwidth = resource.MustParse("1k"), resource.MustParse("1P")

func bandwidth(annotations map[string]string, key string) (uint64, error) {
	text, ok := annotations[key]
	if !ok {
		return 0, nil
	}
	q, err := decodelimit.Quantity(text)
	if err != nil {
		return 0, fmt.Errorf("annotation %s=%q: %w", key, text, err)
	}
	if q.Cmp(minBandwidth) < 0 || q.Cmp(maxBandwidth) > 0 {
		return 0, fmt.Errorf("annotation %s=%q: must be between %s and %s", key, text, minBandwidth.String(), maxBandwidth.String())
	}
	return uint64(q.Value()), nil
}
