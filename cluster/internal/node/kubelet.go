package node

import (
	"crypto/x509"
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/kubelet"
)

// KubeletArgs applies flags of skiff kubelet to the built-in kubelet.
type KubeletArgs func(c *kubelet.Config, args map[string][]string) error

func newKubelet(n *config.NodeConfig, p config.Paths, creds *admin.NodeCredentials, args KubeletArgs, log *slog.Logger) (component.Component, error) {
	client, err := Client(n, creds)
	if err != nil {
		return nil, err
	}
	// Heartbeats have connections and limits of their own.
	heartbeat, err := Client(n, creds)
	if err != nil {
		return nil, err
	}
	clients := x509.NewCertPool()
	clients.AppendCertsFromPEM(creds.CA)
	cfg := kubelet.Config{
		NodeName: n.NodeName, Client: client, HeartbeatClient: heartbeat,
		RuntimeEndpoint: n.RuntimeSocket(p), Owner: owner(n),
		RootDir: p.Kubelet(), PodLogsDir: p.PodLogs(), ContainerLogsDir: p.ContainerLogs(), ManifestDir: p.StaticPods(),
		NodeIPs:        config.AddressStrings(n.NodeIPs),
		ListenAddr:     netip.AddrPortFrom(netip.IPv6Unspecified(), n.KubeletPort).String(),
		GetCertificate: creds.GetCertificate,
		ClientCA:       clients,
		ClusterDNS:     config.AddressStrings(n.DNS), ClusterDomain: n.Domain,
		Labels: n.Labels, Taints: n.Taints, Capacity: n.Capacity, Share: func() int64 { return machineShare(p, log) },
		ResolvConf: resolvConf(n),
		CgroupRoot: n.CgroupRoot, Profiling: true, Logger: log,
	}
	if err := settings.ApplyArgs(settings.KubeletArgs, n.AsConfig(), args, &cfg); err != nil {
		return nil, err
	}
	return kubelet.New(cfg)
}

// machineShare reads how many nodes this host is divided among; nobody said means the node is
// alone. What cannot be read is told: the node then offers more than its part.
func machineShare(p config.Paths, log *slog.Logger) int64 {
	text, err := os.ReadFile(p.Share())
	if errors.Is(err, fs.ErrNotExist) {
		return 1
	}
	n := int64(0)
	if err == nil {
		n, err = strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	}
	if err != nil {
		log.Error("read how many nodes share this host", "err", err)
	}
	return max(n, 1)
}
