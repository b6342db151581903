package components

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/kubernetes"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/kubelet"
)

// kubeletFlags are the flags of skiff kubelet.
type kubeletFlags struct {
	client    client
	file      string
	bootstrap string

	hostname, nodeIP           string
	rootDir, podLogs           string
	manifests, resolv          string
	runtime, images            string
	address                    string
	port                       int32
	serving                    serving
	certDir                    string
	rotate, rotateServer       bool
	clientCA                   string
	healthzAddress             string
	healthzPort                int32
	dns                        []string
	domain                     string
	cgroupRoot, cgroupDriver   string
	maxPods                    int32
	podPids                    int64
	labels                     map[string]string
	taints                     []string
	systemReserve, kubeReserve map[string]string
	providerID, cloudProvider  string
	anonymous, webhook         bool
	authorization              string
	server                     bool
	oomScore                   int32

	policies  kubeletPolicies
	hardening kubeletHardening
	limits    kubeletLimits

	fromFile    []string // flags whose value the file gave
	ineffective []string // fields of the file that have no effect

	registerTaints []corev1.Taint // of the file
}

func KubeletCommand() *cobra.Command {
	return component{
		name: "kubelet", short: "Run a standalone kubelet with upstream's flags",
		accepted: kubeletAccepted, refused: kubeletRefused,
		bind: func(flags *pflag.FlagSet) func(*cobra.Command, *slog.Logger) error {
			f := kubeletFlags{}
			f.bind(flags)
			return func(cmd *cobra.Command, log *slog.Logger) error {
				if f.file != "" {
					if err := f.read(flags, log); err != nil {
						return err
					}
				}
				c, err := f.config(cmd.Context(), log)
				if err != nil {
					return err
				}
				if flags.Changed("oom-score-adj") || slices.Contains(f.fromFile, "oom-score-adj") {
					if err := os.WriteFile("/proc/self/oom_score_adj", fmt.Append(nil, f.oomScore), 0); err != nil {
						log.Warn("cannot apply --oom-score-adj", "err", err)
					}
				}
				return cluster.RunKubelet(cmd.Context(), c)
			}
		},
	}.command()
}

func (f *kubeletFlags) bind(flags *pflag.FlagSet) {
	f.client.bind(flags, 50, 100)
	flags.StringVar(&f.file, "config", "", "KubeletConfiguration file; flags override its fields")
	flags.StringVar(&f.bootstrap, "bootstrap-kubeconfig", "", "kubeconfig used to request a client certificate if --kubeconfig does not exist yet")
	flags.StringVar(&f.hostname, "hostname-override", "", "node name (default: the host name)")
	flags.StringVar(&f.nodeIP, "node-ip", "", "node IP addresses, primary first (default: this host's address)")
	flags.StringVar(&f.rootDir, "root-dir", "/var/lib/kubelet", "directory for volumes and kubelet state")
	flags.StringVar(&f.podLogs, "pod-logs-dir", "/var/log/pods", "directory for container logs")
	flags.StringVar(&f.manifests, "pod-manifest-path", "", "directory or file of static pods")
	flags.StringVar(&f.resolv, "resolv-conf", "/etc/resolv.conf", "resolver configuration for pods; empty for none")
	flags.StringVar(&f.runtime, "container-runtime-endpoint", "", "CRI socket, unix:///…")
	flags.StringVar(&f.images, "image-service-endpoint", "", "CRI image service socket (default: --container-runtime-endpoint)")
	flags.StringVar(&f.address, "address", "0.0.0.0", "IP address to listen on")
	flags.Int32Var(&f.port, "port", 10250, "HTTPS port")
	f.serving.bindTLS(flags)
	flags.StringVar(&f.certDir, "cert-dir", "/var/lib/kubelet/pki", "directory of certificates that the kubelet requests from the cluster")
	flags.BoolVar(&f.rotate, "rotate-certificates", false, "renew the client certificate before it expires")
	flags.BoolVar(&f.rotateServer, "rotate-server-certificates", false, "request the serving certificate from the cluster and renew it (serverTLSBootstrap)")
	flags.StringVar(&f.clientCA, "client-ca-file", "", "CA certificates that verify client certificates")
	flags.StringVar(&f.healthzAddress, "healthz-bind-address", "127.0.0.1", "address of /healthz")
	flags.Int32Var(&f.healthzPort, "healthz-port", 10248, "port for /healthz (0 disables it)")
	flags.StringSliceVar(&f.dns, "cluster-dns", nil, "IP addresses of the cluster DNS servers")
	flags.StringVar(&f.domain, "cluster-domain", "cluster.local", "domain of the cluster")
	flags.StringVar(&f.cgroupRoot, "cgroup-root", "", "parent cgroup of all pods")
	flags.StringVar(&f.cgroupDriver, "cgroup-driver", "cgroupfs", "cgroup driver; only cgroupfs is supported")
	flags.Int32Var(&f.maxPods, "max-pods", 110, "maximum number of pods")
	flags.Int64Var(&f.podPids, "pod-max-pids", -1, "maximum number of processes per pod (-1 for no limit)")
	flags.StringToStringVar(&f.labels, "node-labels", nil, "labels of the node when it registers")
	flags.StringSliceVar(&f.taints, "register-with-taints", nil, "taints of the node when it registers: key=value:effect")
	flags.StringToStringVar(&f.systemReserve, "system-reserved", nil, "resources reserved for the operating system")
	flags.StringToStringVar(&f.kubeReserve, "kube-reserved", nil, "resources reserved for Kubernetes components")
	f.policies.bind(flags)
	f.hardening.bind(flags)
	f.limits.bind(flags)
	flags.BoolVar(&f.server, "enable-server", true, "serve the kubelet's API")
	flags.Int32Var(&f.oomScore, "oom-score-adj", 0, "OOM score adjustment of the kubelet process, from -1000 to 1000 (default: inherited)")
	flags.StringVar(&f.cloudProvider, "cloud-provider", "", "set to external if a cloud-controller-manager initializes the node")
	flags.StringVar(&f.providerID, "provider-id", "", "ID of the node at its cloud provider")
	flags.BoolVar(&f.anonymous, "anonymous-auth", false, "allow anonymous requests; only false is supported")
	flags.BoolVar(&f.webhook, "authentication-token-webhook", true, "authenticate tokens with the API server; only true is supported")
	flags.StringVar(&f.authorization, "authorization-mode", "Webhook", "authorization mode; only Webhook is supported")
}

var kubeletAccepted = []others{
	{"feature gates are fixed at this version's defaults", "feature-gates"},
	{"the kubelet reacts to changes instead of polling", "sync-frequency file-check-frequency housekeeping-interval node-status-update-frequency volume-stats-agg-period"},
	{"image pulls are not rate-limited and runtime timeouts are fixed", "registry-burst registry-qps runtime-request-timeout"},
	{"event rate limits are fixed", "event-burst event-qps"},
	{"pods are evicted only at the thresholds of --eviction-hard", "eviction-max-pod-grace-period eviction-minimum-reclaim eviction-soft eviction-soft-grace-period kernel-memcg-notification? experimental-allocatable-ignore-eviction?"},
	{"both cgroup versions are supported", "fail-cgroupv1?"},
	{"QoS cgroups, CPU quotas and storage limits are always enabled", "cgroups-per-qos? cpu-cfs-quota? cpu-cfs-quota-period local-storage-capacity-isolation?"},
	{"reserved resources are always enforced on pods only", "enforce-node-allocatable"},
	{"the process keeps the cgroup and limits that it was started with", "kubelet-cgroups runtime-cgroups system-cgroups max-open-files"},
	{"the kubelet does not configure the network", "make-iptables-util-chains? hairpin-mode"},
	{"volume plugins are not supported", "enable-controller-attach-detach? volume-plugin-dir experimental-mounter-path"},
	{"the pod CIDR comes from the Node", "pod-cidr"},
	{"the kubelet always creates its Node if it is missing", "register-node?"},
	{"there is no CPU, memory or topology manager", "cpu-manager-reconcile-period cpu-manager-policy-options topology-manager-policy-options topology-manager-scope"},
	{"up to 50 images are reported", "node-status-max-images"},
	{"contention profiles are not collected", "contention-profiling?"},
	{"the static pod URL is polled every 20 s", "http-check-frequency"},
}

var kubeletRefused = []others{
	{"only one configuration file is read", "config-dir"},
	{"there is no CPU, memory or topology manager", "cpu-manager-policy memory-manager-policy topology-manager-policy reserved-cpus reserved-memory qos-reserved"},
	{"reserved resources have no cgroups of their own", "kube-reserved-cgroup system-reserved-cgroup"},
	{"registry credentials come from Secrets and config.json", "image-credential-provider-bin-dir image-credential-provider-config"},
	{"the kubelet runs until it is stopped", "runonce? lock-file exit-on-lock-contention?"},
	{"only safe sysctls are allowed", "allowed-unsafe-sysctls"},
	{"only --max-pods limits the number of pods", "pods-per-core"},
}

func (f *kubeletFlags) config(ctx context.Context, log *slog.Logger) (cluster.KubeletConfig, error) {
	none := func(err error) (cluster.KubeletConfig, error) { return cluster.KubeletConfig{}, err }
	c := cluster.KubeletConfig{Config: kubelet.Config{
		RootDir: f.rootDir, PodLogsDir: f.podLogs, RuntimeEndpoint: f.runtime, ImageEndpoint: f.images,
		ClusterDomain: f.domain, CgroupRoot: f.cgroupRoot, CgroupDriver: f.cgroupDriver, Labels: f.labels, Profiling: true, Logger: log,
	}}
	c.Server.SystemLogDir = "/var/log" // the parent of another --pod-logs-dir may hold anything
	if f.runtime == "" {
		return none(fmt.Errorf("--container-runtime-endpoint is required: set it to the container runtime's socket"))
	}
	if err := f.tune(&c.Config, func(string) bool { return true }); err != nil {
		return none(err)
	}
	if f.cloudProvider != "" && f.cloudProvider != "external" {
		return none(fmt.Errorf("--cloud-provider=%s is not supported; use external, or remove it", f.cloudProvider))
	}
	if c.ExternalCloud = f.cloudProvider != ""; c.ExternalCloud && f.nodeIP != "" {
		c.ProvidedIPs = strings.Split(f.nodeIP, ",")
	}
	name, err := hostname(f.hostname)
	if err != nil {
		return none(err)
	}
	c.NodeName = strings.ToLower(name)
	if c.NodeIPs, err = f.addresses(); err != nil {
		return none(err)
	}
	if c.Taints, err = Taints("register-with-taints", f.taints); err != nil {
		return none(err)
	}
	c.Taints = append(c.Taints, f.registerTaints...)
	if err := f.serve(&c); err != nil {
		return none(err)
	}
	return c, f.connect(ctx, &c)
}

func (f *kubeletFlags) addresses() ([]string, error) {
	if f.nodeIP == "" {
		a, err := cluster.HostAddress()
		if err != nil {
			return nil, fmt.Errorf("%w; set --node-ip", err)
		}
		return []string{a.String()}, nil
	}
	out := strings.Split(f.nodeIP, ",")
	for _, s := range out {
		if _, err := netip.ParseAddr(s); err != nil {
			return nil, fmt.Errorf("--node-ip=%s is not a valid IP address", s)
		}
	}
	return out, nil
}

// serve says where the kubelet serves, with which certificate, and to whom.
func (f *kubeletFlags) serve(c *cluster.KubeletConfig) error {
	if err := cmp.Or(validPort("port", f.port), validPort("healthz-port", f.healthzPort)); err != nil {
		return err
	}
	if !f.server && c.Server.ReadOnlyPort != 0 {
		return fmt.Errorf("--read-only-port requires --enable-server=true")
	}
	f.rotateServer = f.rotateServer && f.server
	a, err := netip.ParseAddr(f.address)
	if err != nil {
		return fmt.Errorf("--address=%s is not a valid IP address", f.address)
	}
	if a == netip.IPv4Unspecified() {
		a = netip.IPv6Unspecified()
	}
	c.ListenAddr = netip.AddrPortFrom(a, uint16(f.port)).String()
	var ips []net.IP
	for _, s := range c.NodeIPs {
		ips = append(ips, net.ParseIP(s))
	}
	if f.server && (!f.rotateServer || f.client.kubeconfig == "") {
		conf, err := (&serving{cert: f.serving.cert, key: f.serving.key}).config(c.NodeName, ips...)
		if err != nil {
			return err
		}
		c.GetCertificate = cluster.Fixed(conf.Certificates[0])
	}
	if _, c.ClientCA, err = authorities("client-ca-file", f.clientCA); err != nil {
		return err
	}
	if f.healthzPort != 0 {
		c.Healthz = net.JoinHostPort(f.healthzAddress, strconv.Itoa(int(f.healthzPort)))
	}
	return nil
}

// connect makes the clients; without a kubeconfig the kubelet runs static pods only.
func (f *kubeletFlags) connect(ctx context.Context, c *cluster.KubeletConfig) error {
	if f.client.kubeconfig == "" {
		if f.bootstrap != "" {
			return fmt.Errorf("--bootstrap-kubeconfig requires --kubeconfig, the file to create")
		}
		return nil
	}
	if f.bootstrap != "" {
		if err := cluster.BootstrapKubeconfig(ctx, f.bootstrap, f.client.kubeconfig, f.certDir, c.NodeName, c.Logger); err != nil {
			return err
		}
	}
	cfg, err := f.client.config()
	if err != nil {
		return err
	}
	if f.rotate || f.rotateServer {
		if err := c.Renew(f.certDir, cfg, f.rotate, f.rotateServer); err != nil {
			return err
		}
	}
	client, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return fmt.Errorf("--kubeconfig: %w", err)
	}
	// Heartbeats have connections and limits of their own.
	heartbeat, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return fmt.Errorf("--kubeconfig: %w", err)
	}
	c.Client, c.HeartbeatClient = client, heartbeat
	return nil
}

// Taints reads key=value:effect and key:effect.
func Taints(flag string, list []string) ([]corev1.Taint, error) {
	var out []corev1.Taint
	for _, s := range list {
		key, effect, ok := strings.Cut(s, ":")
		key, value, _ := strings.Cut(key, "=")
		e := corev1.TaintEffect(effect)
		if !ok || key == "" || !slices.Contains([]corev1.TaintEffect{corev1.TaintEffectNoSchedule, corev1.TaintEffectPreferNoSchedule, corev1.TaintEffectNoExecute}, e) {
			return nil, fmt.Errorf("--%s=%s is not a valid taint such as key=value:NoSchedule", flag, s)
		}
		out = append(out, corev1.Taint{Key: key, Value: value, Effect: e})
	}
	return out, nil
}

// reserved adds up what is kept back.
func reserved(flags map[string]map[string]string) (corev1.ResourceList, error) {
	sum := corev1.ResourceList{}
	for flag, list := range flags {
		for name, text := range list {
			q, err := resource.ParseQuantity(text)
			if err != nil || q.Sign() < 0 {
				return nil, fmt.Errorf("--%s: %s=%s is not a valid quantity", flag, name, text)
			}
			have := sum[corev1.ResourceName(name)]
			have.Add(q)
			sum[corev1.ResourceName(name)] = have
		}
	}
	return sum, nil
}
