package components

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/client-go/kubernetes"
	proxyv1 "k8s.io/kube-proxy/config/v1alpha1"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/proxy/nodeports"
)

// proxyTable is the name of the tables of a proxy that runs alone.
const proxyTable = "skiff-services"

// proxyFlags are the flags of skiff kube-proxy.
type proxyFlags struct {
	client           client
	file             string
	hostname         string
	mode             string
	clusterCIDR      string
	nodePorts        []string
	masqueradeAll    bool
	masqueradeBit    uint8
	iptables         iptablesProxyFlags
	ipvs             ipvsProxyFlags
	healthz, metrics string
	cleanup          bool
	profiling        bool
}

var proxyAccepted = []others{
	{"changes are programmed as they arrive", "config-sync-period"},
	{"the host's conntrack settings are left unchanged", "conntrack-max-per-core conntrack-min conntrack-tcp-be-liberal? conntrack-tcp-timeout-close-wait conntrack-tcp-timeout-established conntrack-udp-timeout conntrack-udp-timeout-stream"},
	{"the process keeps the score that it was started with", "oom-score-adj"},
	{"IP families follow the service CIDR", "bind-address"},
	{"the proxy keeps running if it cannot bind its health port", "bind-address-hard-fail?"},
	{"pod traffic is detected by the cluster CIDR", "detect-local-mode"},
	{"feature gates have the defaults of this Kubernetes version", "feature-gates"},
	{"there are no hidden metrics", "show-hidden-metrics-for-version"},
}

var proxyRefused = []others{
	{"pod traffic is detected by the cluster CIDR", "pod-bridge-interface pod-interface-name-prefix"},
	{"the configuration is not written", "write-config-to"},
	{"there is no separate initialization step", "init-only?"},
}

func KubeProxyCommand() *cobra.Command {
	return component{
		name: "kube-proxy", short: "Run a standalone kube-proxy with upstream's flags",
		accepted: proxyAccepted, refused: proxyRefused,
		bind: func(flags *pflag.FlagSet) func(*cobra.Command, *slog.Logger) error {
			var f proxyFlags
			f.bind(flags)
			return func(cmd *cobra.Command, log *slog.Logger) error {
				if f.cleanup {
					return cluster.RemoveProxyRules(proxyTable)
				}
				c, err := f.config(log)
				if err != nil {
					return err
				}
				return cluster.RunProxy(cmd.Context(), c)
			}
		},
	}.command()
}

func (f *proxyFlags) bind(flags *pflag.FlagSet) {
	f.client.bind(flags, 5, 10)
	f.client.bindMaster(flags)
	flags.StringVar(&f.file, "config", "", "KubeProxyConfiguration file; its settings override flags")
	flags.StringVar(&f.hostname, "hostname-override", "", "name of the node (default: the hostname)")
	flags.StringVar(&f.mode, "proxy-mode", "nftables", "proxy mode: nftables, iptables or ipvs (deprecated upstream)")
	flags.StringVar(&f.clusterCIDR, "cluster-cidr", "", "pod CIDRs, one per IP family; traffic to cluster IPs from other sources is masqueraded")
	flags.StringSliceVar(&f.nodePorts, "nodeport-addresses", nil, "addresses that accept node port traffic: CIDRs, primary (the Node's addresses), all, or localhost (not in nftables mode) (default: primary in nftables mode, otherwise all)")
	f.iptables.bind(flags)
	f.ipvs.bind(flags)
	flags.BoolVar(&f.masqueradeAll, "masquerade-all", false, "masquerade all traffic to cluster IPs")
	flags.Uint8Var(&f.masqueradeBit, "iptables-masquerade-bit", 14, "bit of the packet mark that requests masquerading, 0 to 31")
	flags.StringVar(&f.healthz, "healthz-bind-address", "0.0.0.0:10256", "address of /healthz; empty disables it")
	flags.StringVar(&f.metrics, "metrics-bind-address", "127.0.0.1:10249", "address of /metrics; empty disables it")
	flags.BoolVar(&f.profiling, "profiling", false, "serve profiles at /debug/pprof/ on the metrics address")
	flags.BoolVar(&f.cleanup, "cleanup", false, "remove the proxy's rules and exit")
}

func (f *proxyFlags) config(log *slog.Logger) (cluster.ProxyConfig, error) {
	none := func(err error) (cluster.ProxyConfig, error) { return cluster.ProxyConfig{}, err }
	if f.file != "" {
		if err := f.read(log); err != nil {
			return none(err)
		}
	}
	mode, err := cluster.ParseProxyMode(f.mode)
	if err != nil {
		return none(fmt.Errorf("--proxy-mode: %w", err))
	}
	if len(f.nodePorts) == 0 && mode == cluster.ProxyNFTables {
		f.nodePorts = []string{"primary"}
	}
	if f.masqueradeBit > 31 {
		return none(fmt.Errorf("--iptables-masquerade-bit=%d: must be between 0 and 31", f.masqueradeBit))
	}
	if _, err := nodeports.Parse(f.nodePorts); err != nil {
		return none(fmt.Errorf("--nodeport-addresses: %w", err))
	}
	c := cluster.ProxyConfig{Mode: mode, Former: cluster.OtherProxyModes(mode), Table: proxyTable, NodePorts: f.nodePorts, MasqueradeAll: f.masqueradeAll, MasqueradeBit: f.masqueradeBit, MasqueradeBitSet: true, Profiling: f.profiling, Logger: log}
	switch mode {
	case cluster.ProxyIPTables:
		err = f.iptables.set(&c)
	case cluster.ProxyIPVS:
		err = f.ipvs.set(&c)
	}
	if err != nil {
		return none(err)
	}
	if c.PodCIDRs, err = prefixes("cluster-cidr", strings.FieldsFunc(f.clusterCIDR, func(r rune) bool { return r == ',' })); err != nil {
		return none(err)
	}
	if c.NodeName, err = hostname(f.hostname); err != nil {
		return none(err)
	}
	c.NodeName = strings.ToLower(c.NodeName)
	if c.Healthz, err = withPort("healthz-bind-address", f.healthz, 10256); err != nil {
		return none(err)
	}
	if c.Metrics, err = withPort("metrics-bind-address", f.metrics, 10249); err != nil {
		return none(err)
	}
	cfg, err := f.client.config()
	if err != nil {
		return none(err)
	}
	if c.Client, err = kubernetes.NewForConfig(cfg); err != nil {
		return none(fmt.Errorf("--kubeconfig: %w", err))
	}
	return c, nil
}

// withPort adds a port to an address that has none.
func withPort(name, address string, port int) (string, error) {
	if address == "" {
		return "", nil
	}
	if ip, err := netip.ParseAddr(address); err == nil {
		return netip.AddrPortFrom(ip, uint16(port)).String(), nil
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		return "", fmt.Errorf("--%s=%s is neither an IP address nor address:port", name, address)
	}
	return address, nil
}

// read takes over what a configuration file says.
func (f *proxyFlags) read(log *slog.Logger) error {
	var file proxyv1.KubeProxyConfiguration
	if err := readConfig(f.file, "kubeproxy.config.k8s.io/v1alpha1", "KubeProxyConfiguration", &file); err != nil {
		return err
	}
	conn := file.ClientConnection
	f.client.kubeconfig = orElse(conn.Kubeconfig, f.client.kubeconfig)
	f.client.qps, f.client.burst = orElse(conn.QPS, f.client.qps), orElse(int(conn.Burst), f.client.burst)
	f.client.contentType = orElse(conn.ContentType, f.client.contentType)
	f.hostname = orElse(file.HostnameOverride, f.hostname)
	f.mode = orElse(string(file.Mode), f.mode)
	f.clusterCIDR = orElse(file.ClusterCIDR, f.clusterCIDR)
	f.profiling = f.profiling || file.EnableProfiling
	f.iptables.read(&file.IPTables)
	f.ipvs.read(&file.IPVS)
	f.masquerading(&file)
	if len(file.NodePortAddresses) > 0 {
		f.nodePorts = file.NodePortAddresses
	}
	f.healthz, f.metrics = orElse(file.HealthzBindAddress, f.healthz), orElse(file.MetricsBindAddress, f.metrics)
	for _, r := range []struct {
		field string
		set   bool
	}{
		{"detectLocal.bridgeInterface", file.DetectLocal.BridgeInterface != ""},
		{"detectLocal.interfaceNamePrefix", file.DetectLocal.InterfaceNamePrefix != ""},
		{"windowsRunAsService", file.WindowsRunAsService},
	} {
		if r.set {
			return fmt.Errorf("--config: %s: %s is not supported; remove it", f.file, r.field)
		}
	}
	if len(file.FeatureGates) > 0 {
		log.Warn("setting has no effect", "field", "featureGates", "because", "feature gates have the defaults of this Kubernetes version")
	}
	return nil
}
