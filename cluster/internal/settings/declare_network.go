package settings

import (
	"net/netip"
	"strconv"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/network/routes"
)

const newCluster = "create another cluster with --name"

var (
	PodCIDRs = declare(Setting{
		Flag: "pod-cidr", Field: "network.podCIDRs", Example: "10.20.0.0/16",
		Usage: "pod address range, or one range per IP family", Default: "10.244.0.0/16, or the next free range",
		Only: Up | Server, ReadBy: ControlPlane | Node, Change: Never, Advice: newCluster, Scope: ControlPlanes, Uniform: true,
	}, listOf(cidr)).savedIn(func(c *config.Config) *[]netip.Prefix { return &c.PodCIDRs })

	ServiceCIDRs = declare(Setting{
		Flag: "service-cidr", Field: "network.serviceCIDRs", Example: "10.30.0.0/16",
		Usage: "Service address range, or one range per IP family", Default: "10.96.0.0/16, or the next free range",
		Only: Up | Server, ReadBy: ControlPlane | Node, Change: Never, Advice: newCluster, Scope: ControlPlanes, Uniform: true,
	}, listOf(cidr)).savedIn(func(c *config.Config) *[]netip.Prefix { return &c.ServiceCIDRs })

	NodeIPs = declare(Setting{
		Flag: "node-ip", Field: "network.nodeIPs", Example: "192.0.2.20",
		Usage: "address of this node, or one address per IP family", Default: "detected from the host's routes",
		ReadBy: ControlPlane | Node, Required: true,
	}, listOf(address)).savedIn(func(c *config.Config) *[]netip.Addr { return &c.NodeIPs })

	PodNetwork = declare(Setting{
		Flag: "pod-network", Field: "network.mode", Example: "vxlan",
		Usage: "how pods on other nodes are reached; auto uses routes on a shared link and VXLAN elsewhere", Default: "auto",
		ReadBy: Node, Scope: Cluster,
	}, choice[routes.Mode]("auto", string(routes.Always), string(routes.Never))).savedIn(func(c *config.Config) *routes.Mode { return &c.PodNetwork.Mode })

	VXLANPort = declare(Setting{
		Flag: "vxlan-port", Field: "network.vxlanPort", Example: "4790",
		Usage: "UDP port for VXLAN between nodes", Default: strconv.Itoa(config.DefaultVXLANPort),
		ReadBy: Node, Scope: Cluster, Uniform: true,
	}, withDefault(strconv.Itoa(config.DefaultVXLANPort), port)).savedIn(func(c *config.Config) *uint16 { return &c.PodNetwork.VXLANPort })

	CNIConfDir = declare(Setting{
		Flag: "cni-conf-dir", Field: "network.cniConfDir", Example: "/etc/cni/net.d",
		Usage: "wait for a CNI configuration in this directory and use it for new pods", Default: "DATA-DIR/cni/net.d if it has one, else the built-in bridge",
		ReadBy: Node,
	}, directory).savedIn(func(c *config.Config) *string { return &c.PodNetwork.CNIConfDir })

	CNIBinDirs = declare(Setting{
		Flag: "cni-bin-dir", Field: "network.cniBinDirs", Example: "/usr/libexec/cni",
		Usage: "directories that contain CNI plugins", Default: "/opt/cni/bin,/usr/lib/cni",
		ReadBy: Node,
	}, listOf(directory)).savedIn(func(c *config.Config) *[]string { return &c.PodNetwork.CNIBinDirs })

	NetworkPolicy = declare(Setting{
		Flag: "network-policy", Field: "network.policy", Example: "false",
		Usage: "enforce NetworkPolicies; set to false if a CNI plugin enforces them", Default: "true",
		ReadBy: Node, Scope: Cluster,
	}, toggle(true)).savedIn(func(c *config.Config) *bool { return &c.PodNetwork.NoPolicy })

	ProxyMode = declare(Setting{
		Flag: "proxy-mode", Field: "network.proxyMode", Example: "iptables",
		Usage: "how the proxy implements Services", Default: "nftables",
		ReadBy: Node, Scope: Cluster,
	}, choice[config.ProxyMode](proxyModes()...)).savedIn(func(c *config.Config) *config.ProxyMode { return &c.PodNetwork.ProxyMode })

	LoadBalancerPools = declare(Setting{
		Flag: "load-balancer-pool", Field: "network.loadBalancerPools", Example: "198.51.100.240-198.51.100.250",
		Usage: "addresses for LoadBalancer Services, as a CIDR or FIRST-LAST", Default: "none",
		ReadBy: ControlPlane, Scope: ControlPlanes,
	}, withDefault("none", listOf(text("range")))).savedIn(func(c *config.Config) *[]string { return &c.LoadBalancerPools })
)

func proxyModes() (names []string) {
	for _, m := range config.ProxyModes {
		names = append(names, string(m))
	}
	return names
}
