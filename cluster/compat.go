package cluster

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net/netip"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/skiff-k8s/skiff/cloud"
	"github.com/skiff-k8s/skiff/cloud/baremetal"
	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/controlplane"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
	"github.com/skiff-k8s/skiff/cluster/internal/join"
	"github.com/skiff-k8s/skiff/cluster/internal/node"
	"github.com/skiff-k8s/skiff/cluster/internal/serving"
	"github.com/skiff-k8s/skiff/controllers"
	"github.com/skiff-k8s/skiff/store/etcd"
	"github.com/skiff-k8s/skiff/store/etcd/snapshot"
)

// The exported API of the packages under internal.
type (
	APIServerArgs     = controlplane.APIServerArgs
	APIServerConfig   = controlplane.APIServerConfig
	AuditConfig       = config.AuditConfig
	CloudConfig       = controlplane.CloudConfig
	CloudProvider     = controlplane.CloudProvider
	Config            = config.Config
	ContainersConfig  = node.ContainersConfig
	ControlPlaneJoin  = join.ControlPlaneJoin
	ControllersConfig = controlplane.ControllersConfig
	Credentials       = admin.Credentials
	Election          = serving.Election
	ExternalEtcd      = config.ExternalEtcd
	IPVSConfig        = node.IPVSConfig
	JoinOptions       = join.JoinOptions
	JoinedFrom        = config.JoinedFrom
	KubeletConfig     = node.KubeletConfig
	Member            = admin.Member
	NodeConfig        = config.NodeConfig
	NodeCredentials   = admin.NodeCredentials
	NodeSpec          = config.NodeSpec
	Paths             = config.Paths
	PodNetworkChange  = config.PodNetworkChange
	PodNetworkConfig  = config.PodNetworkConfig
	PortMapping       = config.PortMapping
	ProxyConfig       = node.ProxyConfig
	ProxyMode         = config.ProxyMode
	Registries        = config.Registries
	Role              = config.Role
	SchedulerConfig   = controlplane.SchedulerConfig
	ServeConfig       = serving.ServeConfig
	StoreConfig       = controlplane.StoreConfig
	Token             = admin.Token
	TokenInfo         = admin.TokenInfo
	Wanted            = config.Wanted
)

const (
	APIServer              = config.APIServer
	CloudControllerManager = controlplane.CloudControllerManager
	ControlPlane           = config.ControlPlane
	ControllerManager      = config.ControllerManager
	DefaultBump            = admin.DefaultBump
	DefaultVXLANPort       = config.DefaultVXLANPort
	Kubelet                = config.Kubelet
	Node                   = config.Node
	Proxy                  = config.Proxy
	ProxyIPTables          = config.ProxyIPTables
	ProxyIPVS              = config.ProxyIPVS
	ProxyNFTables          = config.ProxyNFTables
	Scheduler              = config.Scheduler
)

// AccountClients gives each controller clients that act as its ServiceAccount in
// kube-system, with tokens that the API server issues to the base user
// (--use-service-account-credentials).
func AccountClients(base *rest.Config, issuer kubernetes.Interface, log *slog.Logger) func(account string) controllers.Clients {
	return serving.AccountClients(base, issuer, log)
}

// AdminConfig is the client configuration of the admin kubeconfig, for this host's API server.
func AdminConfig(p Paths) (*rest.Config, error) { return admin.ClientConfig(p) }

// BareMetal is the provider of cloud/baremetal.
func BareMetal(cfg baremetal.Config) CloudProvider { return controlplane.BareMetal(cfg) }

// BootstrapKubeconfig makes a node's kubeconfig unless it is there: with the credentials of
// another it requests a client certificate, waits until that is signed, and keeps it in dir
// under upstream's name.
func BootstrapKubeconfig(ctx context.Context, with string, path string, dir string, nodeName string, log *slog.Logger) error {
	return node.BootstrapKubeconfig(ctx, with, path, dir, nodeName, log)
}

// CheckRanges refuses ranges that no cluster can have; where is what the user wrote them
// with, such as --pod-cidr and --service-cidr.
func CheckRanges(podsAt string, pods []netip.Prefix, servicesAt string, services []netip.Prefix) error {
	return hostnet.CheckRanges(podsAt, pods, servicesAt, services)
}

// CloudAccountClients gives each of the cloud's controllers clients that act as its ServiceAccount.
func CloudAccountClients(base *rest.Config, issuer kubernetes.Interface, log *slog.Logger) func(account string) (cloud.Clients, error) {
	return controlplane.CloudAccountClients(base, issuer, log)
}

// CloudProviders are those that --cloud-provider takes. Another of the interface is one line here,
// and one of its own that reads its configuration file.
func CloudProviders() map[string]func(configFile string) (CloudProvider, error) {
	return controlplane.CloudProviders()
}

// CreateToken makes a token that lives for ttl, for ever if that is 0, of the cluster in p.
func CreateToken(ctx context.Context, client kubernetes.Interface, p Paths, ttl time.Duration, description string) (Token, error) {
	return admin.CreateToken(ctx, client, p, ttl, description)
}

// DefaultDir is where a cluster's data is when no directory is given.
func DefaultDir(name string) string { return config.DefaultDir(name) }

// DeleteToken takes a token away, by its id or whole.
func DeleteToken(ctx context.Context, client kubernetes.Interface, token string) error {
	return admin.DeleteToken(ctx, client, token)
}

// DownContainers ends all that a runtime alone has made, whether or not it ended well.
// Images stay.
func DownContainers(ctx context.Context, c ContainersConfig) error {
	return node.DownContainers(ctx, c)
}

// EnsureCredentials loads, makes or renews everything under the pki directory, and
// writes the admin kubeconfig.
func EnsureCredentials(dir string, c *Config) (*Credentials, error) {
	return admin.EnsureCredentials(dir, c)
}

// EtcdAdmin speaks to etcd of the control plane on this host.
func EtcdAdmin(c *Config, p Paths) (*etcd.Admin, error) { return admin.EtcdAdmin(c, p) }

// EtcdMembers lists etcd's members and asks each how it is.
func EtcdMembers(ctx context.Context, c *Config, p Paths) ([]Member, error) {
	return admin.EtcdMembers(ctx, c, p)
}

// FindCloudProvider reads the configuration file of a provider that is named.
func FindCloudProvider(name string, configFile string) (CloudProvider, error) {
	return controlplane.FindCloudProvider(name, configFile)
}

// Fixed is the certificate, whoever asks.
func Fixed(cert tls.Certificate) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return admin.Fixed(cert)
}

// HostAddress is this host's address: the one that packets leave by.
func HostAddress() (netip.Addr, error) { return config.HostAddress() }

// Join makes the data directory of a node of another machine's cluster, or takes it up as it
// is: who has joined has an identity of its own and needs no token again. A server that
// cannot be reached is tried until ctx ends.
func Join(ctx context.Context, o JoinOptions) (*NodeConfig, error) { return join.Join(ctx, o) }

// JoinCommand is what a machine is to run that joins the cluster.
func JoinCommand(c *Config, t Token) string { return admin.JoinCommand(c, t) }

// JoinControlPlaneCommand is what a machine is to run that becomes a further control plane.
func JoinControlPlaneCommand(c *Config, t Token, key string) string {
	return join.JoinControlPlaneCommand(c, t, key)
}

// Load reads the configuration of an existing cluster; fs.ErrNotExist if dir holds none.
func Load(dir string) (*Config, error) { return config.Load(dir) }

// LoadNode reads the configuration of a node that joined; fs.ErrNotExist if dir holds none.
func LoadNode(dir string) (*NodeConfig, error) { return config.LoadNode(dir) }

// LoadOrCreate reads the configuration of dir, or makes a new cluster's in an empty or
// missing directory.
func LoadOrCreate(name string, dir string) (*Config, error) { return config.LoadOrCreate(name, dir) }

// OtherProxyModes are all but one: what a proxy that runs alone takes away, as upstream's does.
func OtherProxyModes(m ProxyMode) []ProxyMode { return config.OtherProxyModes(m) }

// ParseCAHash checks the hash of a CA.
func ParseCAHash(s string) (string, error) { return admin.ParseCAHash(s) }

// ParseProxyMode reads a mode; none is nftables.
func ParseProxyMode(s string) (ProxyMode, error) { return config.ParseProxyMode(s) }

// ParseToken reads a token with or without its CA's hash.
func ParseToken(s string) (Token, error) { return admin.ParseToken(s) }

// Ports are those that the cluster in dir uses; a new one takes what is free.
func Ports(dir string) []uint16 { return config.Ports(dir) }

// ProcessIdentity tells this process from all others, for leader election.
func ProcessIdentity() (string, error) { return serving.ProcessIdentity() }

// RemoteClients makes the clients of a configuration over connections of their own.
func RemoteClients(cfg *rest.Config) (controllers.Clients, error) { return serving.RemoteClients(cfg) }

// RemoveEtcdMember takes a member away by its name or id.
func RemoveEtcdMember(ctx context.Context, c *Config, p Paths, which string) (etcd.MemberInfo, error) {
	return admin.RemoveEtcdMember(ctx, c, p, which)
}

// RemoveProxyRules takes away what proxies that ran alone left in the kernel, in whatever mode.
func RemoveProxyRules(table string) error { return node.RemoveProxyRules(table) }

// RestoreSnapshot makes the state of a snapshot that of the cluster in a data directory, whose
// etcd has one member then. What was there is moved aside, and returned where to.
func RestoreSnapshot(c *Config, p Paths, file string, bump int64, skipHash bool) (aside string, err error) {
	return admin.RestoreSnapshot(c, p, file, bump, skipHash)
}

// RunAPIServer runs an API server alone until ctx ends.
func RunAPIServer(ctx context.Context, c APIServerConfig) error {
	return controlplane.RunAPIServer(ctx, c)
}

// RunCloudControllers runs the cloud's controllers alone until ctx ends.
func RunCloudControllers(ctx context.Context, c CloudConfig) error {
	return controlplane.RunCloudControllers(ctx, c)
}

// RunContainers serves CRI alone until ctx ends. Containers go on.
func RunContainers(ctx context.Context, c ContainersConfig) error { return node.RunContainers(ctx, c) }

// RunControlPlane runs etcd, the API server, the scheduler and the controllers of the
// cluster in dir until ctx ends.
func RunControlPlane(ctx context.Context, dir string, args APIServerArgs) error {
	return ComponentArgs{APIServer: args}.RunControlPlane(ctx, dir)
}

// RunControllers runs the controllers alone until ctx ends.
func RunControllers(ctx context.Context, c ControllersConfig) error {
	return controlplane.RunControllers(ctx, c)
}

// RunKubelet runs a kubelet alone until ctx ends. Its pods go on.
func RunKubelet(ctx context.Context, c KubeletConfig) error { return node.RunKubelet(ctx, c) }

// RunNode runs the kubelet, the container runtime, the proxy, DNS and the pod network
// of the node in dir until ctx ends. Containers and rules stay as they are then.
func RunNode(ctx context.Context, dir string) error { return node.RunNode(ctx, dir, nil) }

// RunProxy runs a proxy alone until ctx ends. Its rules stay.
func RunProxy(ctx context.Context, c ProxyConfig) error { return node.RunProxy(ctx, c) }

// RunScheduler runs a scheduler alone until ctx ends.
func RunScheduler(ctx context.Context, c SchedulerConfig) error {
	return controlplane.RunScheduler(ctx, c)
}

// SaveSnapshot copies the cluster's state to a file while it is used.
func SaveSnapshot(ctx context.Context, c *Config, p Paths, file string) (snapshot.Info, error) {
	return admin.SaveSnapshot(ctx, c, p, file)
}

// SnapshotStatus checks a snapshot, and tells what is in it.
func SnapshotStatus(file string) (snapshot.Info, error) { return admin.SnapshotStatus(file) }

// Tokens are the cluster's bootstrap tokens.
func Tokens(ctx context.Context, client kubernetes.Interface) ([]TokenInfo, error) {
	return admin.Tokens(ctx, client)
}

// UploadCerts puts what a further control plane needs into the cluster, and returns the key to it.
func UploadCerts(ctx context.Context, c *Config, p Paths, client kubernetes.Interface) (key string, err error) {
	return join.UploadCerts(ctx, c, p, client)
}

// Validate checks what a user can get wrong about a data directory and name.
func Validate(name string, dir string) error { return config.Validate(name, dir) }
