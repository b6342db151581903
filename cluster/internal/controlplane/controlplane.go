package controlplane

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/skiff-k8s/skiff/apiserver/authn"
	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/serving"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/cluster/process"
	"github.com/skiff-k8s/skiff/component"
)

// APIServerArgs changes the configuration of a cluster's API server as flags of
// skiff kube-apiserver say.
type APIServerArgs func(c *APIServerConfig, args map[string][]string) error

// Args apply the flags of the standalone components to the built-in ones.
type Args struct {
	APIServer   APIServerArgs
	Scheduler   func(*SchedulerConfig, map[string][]string) error
	Controllers func(*ControllersConfig, map[string][]string) error
}

// RunControlPlane runs etcd, the API server, the scheduler and the controllers of the
// cluster in dir until ctx ends.
func RunControlPlane(ctx context.Context, dir string, args Args) error {
	c, err := config.Load(dir)
	if err != nil {
		return err
	}
	p := config.Paths{Dir: dir}
	lock, err := process.Lock(p.Lock(config.ControlPlane))
	if err != nil {
		return err
	}
	defer lock.Close()
	creds, err := admin.EnsureCredentials(dir, c)
	if err != nil {
		return err
	}
	if err := settings.OfControlPlane(c).Record(p, config.ControlPlane); err != nil {
		return err
	}
	log := serving.NewLogger()
	cp, err := New(c, p, creds, args, log)
	if err != nil {
		return err
	}
	return cp.Run(ctx)
}

// New composes the control plane; nothing runs before the group does.
func New(c *config.Config, p config.Paths, creds *admin.Credentials, args Args, log *slog.Logger) (*component.Group, error) {
	if c.Lacks(config.APIServer) {
		return newRemoteAddons(c, p, creds, log)
	}
	api, err := apiServerConfig(c, p, creds, log)
	if err != nil {
		return nil, err
	}
	if err := args.APIServer(&api, c.APIServerArgs); err != nil {
		return nil, fmt.Errorf("extra arguments of the API server: %w", err)
	}
	s, err := newAPIServer(api)
	if err != nil {
		return nil, err
	}
	managers, err := newManagers(c, creds, s, args, log)
	if err != nil {
		return nil, err
	}
	group := component.NewGroup(log)
	files, err := newOwnManifests(p, s, log.With("component", "manifests"))
	if err != nil {
		return nil, err
	}
	for _, m := range append(s.members, managers...) {
		group.Add(m)
	}
	group.Add(component.Member{Name: "manifests", Component: files, Background: true})
	group.Add(serving.Trim())
	return group, nil
}

// apiServerConfig is the API server of the cluster on this host.
func apiServerConfig(c *config.Config, p config.Paths, creds *admin.Credentials, log *slog.Logger) (APIServerConfig, error) {
	serving, err := admin.Certificate(creds.APIServer)
	if err != nil {
		return APIServerConfig{}, err
	}
	kubelets, err := admin.Certificate(creds.KubeletClient)
	if err != nil {
		return APIServerConfig{}, err
	}
	extensions, err := admin.Certificate(creds.FrontProxyClient)
	if err != nil {
		return APIServerConfig{}, err
	}
	auditor, err := newAuditor(&c.Audit, log.With("component", "audit"))
	if err != nil {
		return APIServerConfig{}, err
	}
	quota, err := settings.EtcdQuota.Of(c)
	if err != nil {
		return APIServerConfig{}, err
	}
	ca, frontProxyCA := x509.NewCertPool(), x509.NewCertPool()
	ca.AppendCertsFromPEM(creds.CA.Cert)
	frontProxyCA.AppendCertsFromPEM(creds.FrontProxyCA.Cert)
	return APIServerConfig{
		Store:     StoreConfig{DataDir: p.Etcd(), Name: c.NodeName, Quorum: admin.Quorum(c, p), Socket: p.EtcdSocket(), External: c.Etcd, QuotaBytes: quota},
		Bind:      netip.AddrPortFrom(netip.IPv6Unspecified(), c.APIPort),
		Advertise: c.Advertise(),
		Serving:   &tls.Config{Certificates: []tls.Certificate{serving}, ClientAuth: tls.RequestClientCert, MinVersion: tls.VersionTLS12},
		ClientCA:  creds.CA.Cert, FrontProxyCA: creds.FrontProxyCA.Cert,
		FrontProxy: &authn.FrontProxy{
			CAs: frontProxyCA, Names: []string{"front-proxy-client"},
			UserHeaders: []string{"X-Remote-User"}, UIDHeaders: []string{"X-Remote-Uid"},
			GroupHeaders: []string{"X-Remote-Group"}, ExtraPrefixes: []string{"X-Remote-Extra-"},
		},
		Anonymous: true, BootstrapTokens: true, ResourceMetrics: true, Policy: bootstrapPolicy(c),
		TokenKey: creds.TokenKey, Issuer: "https://kubernetes.default.svc." + c.Domain,
		ServiceCIDRs:     c.ServiceCIDRs,
		Kubelets:         &tls.Config{Certificates: []tls.Certificate{kubelets}, RootCAs: ca, MinVersion: tls.VersionTLS12},
		ExtensionServers: extensions, Audit: auditor, Profiling: true,
		Logger: log,
	}, nil
}
