package settings

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

var (
	APIPort = declare(Setting{
		Flag: "api-port", Field: "apiServer.port", Example: "7443",
		Usage: "port of the API server", Default: "6443, or the next free port",
		ReadBy: ControlPlane, Change: Never, Advice: newCluster, Scope: ControlPlanes, Uniform: true,
	}, port).savedIn(func(c *config.Config) *uint16 { return &c.APIPort })

	AdvertiseAddress = declare(Setting{
		Flag: "advertise-address", Field: "apiServer.advertiseAddress", Example: "192.0.2.20",
		Usage: "address at which other machines reach this API server", Default: "the node's address",
		ReadBy: ControlPlane,
	}, address).savedIn(func(c *config.Config) *netip.Addr { return &c.AdvertiseAddress })

	Endpoint = declare(Setting{
		Flag: "control-plane-endpoint", Field: "apiServer.endpoint", Example: "k8s.example.com:6443",
		Usage:  "load balancer in front of the API servers; required before other control planes join",
		ReadBy: ControlPlane, Required: true, Scope: ControlPlanes,
	}, text("host[:port]")).savedIn(func(c *config.Config) *string { return &c.ControlPlaneEndpoint })

	TLSSANs = declare(Setting{
		Flag: "tls-san", Field: "apiServer.tlsSANs", Example: "api.example.com",
		Usage:  "additional host names and addresses in the API server's certificate",
		ReadBy: ControlPlane, Scope: ControlPlanes,
	}, listOf(text("name").checked(checkSAN))).savedIn(func(c *config.Config) *[]string { return &c.TLSSANs })

	APIServerArgs = declare(Setting{
		Flag: "kube-apiserver-arg", Field: "apiServer.extraArgs", Example: "max-requests-inflight=800",
		Usage:  "flag of skiff kube-apiserver for the built-in API server",
		ReadBy: ControlPlane, Scope: ControlPlanes,
	}, extraArgs()).savedIn(func(c *config.Config) *map[string][]string { return &c.APIServerArgs })

	SchedulerArgs = declare(Setting{
		Flag: "kube-scheduler-arg", Field: "scheduler.extraArgs", Example: "leader-elect-lease-duration=30s",
		Usage:  "flag of skiff kube-scheduler for the built-in scheduler, such as config=FILE",
		ReadBy: ControlPlane, Scope: ControlPlanes,
	}, extraArgs())

	ControllerArgs = declare(Setting{
		Flag: "kube-controller-manager-arg", Field: "controllerManager.extraArgs", Example: "node-monitor-grace-period=30s",
		Usage:  "flag of skiff kube-controller-manager for the built-in controllers",
		ReadBy: ControlPlane, Scope: ControlPlanes,
	}, extraArgs())

	SigningDuration = declare(Setting{
		Flag: "cluster-signing-duration", Field: "controllerManager.signingDuration", Example: "720h",
		Usage: "lifetime of the certificates that the cluster signs for nodes and users", Default: "8760h",
		ReadBy: ControlPlane, Scope: ControlPlanes,
	}, duration.checked(checkSigning)).savedIn(func(c *config.Config) *time.Duration { return &c.SigningDuration.Duration })

	AuditPolicy = declare(Setting{
		Flag: "audit-policy-file", Field: "audit.policyFile", Example: "audit-policy.yaml",
		Usage:  "audit.k8s.io/v1 Policy that selects the requests to record",
		ReadBy: ControlPlane, Scope: ControlPlanes,
	}, inputFile()).savedIn(func(c *config.Config) *string { return &c.Audit.PolicyFile })

	AuditLog = declare(Setting{
		Flag: "audit-log-path", Field: "audit.logPath", Example: "/var/log/skiff-audit.log",
		Usage:  "file for audit events, or - for the control plane's log",
		ReadBy: ControlPlane, Scope: ControlPlanes,
	}, outputFile()).savedIn(func(c *config.Config) *string { return &c.Audit.LogPath })

	Without = declare(Setting{
		Flag: "without", Field: "without", Example: "kube-scheduler",
		Usage: "components to disable because they run separately: kube-apiserver, kube-scheduler, kube-controller-manager, kubelet, kube-proxy",
		Only:  Up | Server, ReadBy: ControlPlane | Node,
	}, listOf(text("component"))).savedIn(func(c *config.Config) *[]string { return &c.Without })

	EtcdQuota = declare(Setting{
		Flag: "etcd-quota", Field: "etcd.quota", Example: "4Gi",
		Usage: "size limit of the embedded etcd database", Default: "2Gi",
		ReadBy: ControlPlane, Scope: ControlPlanes,
	}, size.checked(checkQuota))

	EtcdServers = declare(Setting{
		Flag: "etcd-servers", Field: "etcd.servers", Example: "https://192.0.2.5:2379",
		Usage: "external etcd or kine; a cluster that uses the embedded etcd cannot switch", Default: "the embedded etcd",
		ReadBy: ControlPlane, Required: true,
	}, listOf(text("url"))).savedIn(func(c *config.Config) *[]string { return &externalEtcd(c).Servers })

	EtcdPrefix = declare(Setting{
		Flag: "etcd-prefix", Field: "etcd.prefix", Example: "/staging",
		Usage: "key prefix in external etcd", Default: "/registry",
		ReadBy: ControlPlane, Change: Never, Advice: newCluster, Scope: ControlPlanes, Uniform: true,
	}, withDefault("/registry", scalar("prefix", parsePrefix, cleanPrefix))).savedIn(func(c *config.Config) *string { return &externalEtcd(c).Prefix })

	EtcdCA = declare(Setting{
		Flag: "etcd-cafile", Field: "etcd.caFile", Example: "etcd-ca.crt",
		Usage: "CA certificates that verify external etcd", Default: "the host's trusted roots",
		ReadBy: ControlPlane,
	}, inputFile()).savedIn(func(c *config.Config) *string { return &externalEtcd(c).CAFile })

	EtcdCert = declare(Setting{
		Flag: "etcd-certfile", Field: "etcd.certFile", Example: "etcd-client.crt",
		Usage:  "client certificate for external etcd",
		ReadBy: ControlPlane,
	}, inputFile()).savedIn(func(c *config.Config) *string { return &externalEtcd(c).CertFile })

	EtcdKey = declare(Setting{
		Flag: "etcd-keyfile", Field: "etcd.keyFile", Example: "etcd-client.key",
		Usage:  "client key for external etcd",
		ReadBy: ControlPlane,
	}, inputFile()).savedIn(func(c *config.Config) *string { return &externalEtcd(c).KeyFile })
)

func checkSAN(s string) error {
	if _, err := netip.ParseAddr(s); err != nil && len(validation.IsDNS1123Subdomain(strings.TrimPrefix(s, "*."))) > 0 {
		return fmt.Errorf("%q is not a valid host name or IP address", s)
	}
	return nil
}

func checkSigning(d time.Duration) error {
	if d < 10*time.Minute {
		return fmt.Errorf("%s is too short for nodes to renew in time; use at least 10m", d)
	}
	return nil
}

func checkQuota(bytes int64) error {
	if bytes < 16<<20 || bytes > 64<<30 {
		return errors.New("must be between 16Mi and 64Gi")
	}
	return nil
}

func cleanPrefix(s string) string { return "/" + strings.Trim(s, "/") }

func parsePrefix(s string) (string, error) {
	if cleanPrefix(s) == "/" {
		return "", errors.New("must not be empty")
	}
	return cleanPrefix(s), nil
}
