package components

import (
	"cmp"
	"crypto"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/skiff-k8s/skiff/apiserver/audit"
	"github.com/skiff-k8s/skiff/apiserver/authn"
	"github.com/skiff-k8s/skiff/cluster"
)

// apiServerFlags are the flags of skiff kube-apiserver.
type apiServerFlags struct {
	serving   serving
	storage   storageFlags
	advertise string

	clientCA, tokens           string
	anonymous, bootstrapTokens bool
	frontProxy                 frontProxyFlags
	proxyCert, proxyKey        string
	kubeletCert, kubeletKey    string
	kubeletCA                  string

	tokenKey   string
	tokenKeys  []string
	issuers    []string
	audiences  []string
	jwksURI    string
	serviceIPs []string

	authorization    []string
	admit, notAdmit  []string
	privileged       bool
	inFlight, mutate int
	profiling, fair  bool
	audit            *audit.Options
	balance          balanceFlags
	limits           apiServerLimits
}

// frontProxyFlags are upstream's flags of proxies that name users in headers.
type frontProxyFlags struct {
	ca                         string
	names                      []string
	users, uids, groups, extra []string
}

func (f *frontProxyFlags) bind(flags *pflag.FlagSet) {
	flags.StringVar(&f.ca, "requestheader-client-ca-file", "", "CA bundle that verifies authenticating proxies")
	flags.StringSliceVar(&f.names, "requestheader-allowed-names", nil, "common names allowed for authenticating proxies (default any signed by the CA)")
	flags.StringSliceVar(&f.users, "requestheader-username-headers", nil, "request headers that carry the user name")
	flags.StringSliceVar(&f.uids, "requestheader-uid-headers", nil, "request headers that carry the user's UID")
	flags.StringSliceVar(&f.groups, "requestheader-group-headers", nil, "request headers that carry the user's groups")
	flags.StringSliceVar(&f.extra, "requestheader-extra-headers-prefix", nil, "prefixes of request headers that carry extra user attributes")
}

func (f *frontProxyFlags) load() ([]byte, *authn.FrontProxy, error) {
	text, pool, err := authorities("requestheader-client-ca-file", f.ca)
	if err != nil || pool == nil {
		return nil, nil, err
	}
	if len(f.users) == 0 {
		return text, nil, nil // published for others; this server trusts no header
	}
	return text, &authn.FrontProxy{CAs: pool, Names: f.names, UserHeaders: f.users, UIDHeaders: f.uids, GroupHeaders: f.groups, ExtraPrefixes: f.extra}, nil
}

// admissionPlugins are those that always run.
var admissionPlugins = strings.Fields(`NamespaceLifecycle LimitRanger ServiceAccount NodeRestriction
	TaintNodesByCondition PodSecurity Priority DefaultTolerationSeconds DefaultStorageClass
	StorageObjectInUseProtection PersistentVolumeClaimResize RuntimeClass CertificateApproval
	CertificateSigning CertificateSubjectRestriction DefaultIngressClass PodTopologyLabels
	MutatingAdmissionPolicy MutatingAdmissionWebhook ValidatingAdmissionPolicy
	ValidatingAdmissionWebhook ResourceQuota`)

func KubeAPIServerCommand() *cobra.Command {
	listenerAccepted := slices.DeleteFunc(slices.Clone(servingAccepted), func(o others) bool { return o.names == maxStreamsFlag })
	return component{
		name: "kube-apiserver", short: "Run a standalone API server with kube-apiserver's flags",
		accepted: slices.Concat(listenerAccepted, []others{
			{"feature gates use the defaults of the served Kubernetes version", "feature-gates emulated-version emulation-forward-compatible? min-compatibility-version runtime-config-emulation-forward-compatible?"},
			{"the watch cache holds all resources and sizes itself", "watch-cache? watch-cache-sizes"},
			{"objects are always stored in etcd in upstream's format", "storage-backend storage-media-type storage-initialization-timeout"},
			{"the server has no such endpoint", "contention-profiling? enable-logs-handler? debug-socket-path"},
			{"the set of metrics is fixed", "allow-metric-labels allow-metric-labels-manifest disabled-metrics show-hidden-metrics-for-version"},
			{"/livez has no startup checks", "livez-grace-period"},
			{"collections are deleted by 16 workers", "delete-collection-workers"},
			{"deletion propagation policies are always honored", "enable-garbage-collector?"},
			{"ServiceAccount tokens are always checked against the objects that they are bound to", "service-account-lookup?"},
			{"kubelets are reached at their InternalIP first", "kubelet-preferred-address-types kubelet-timeout"},
			{"extension API servers are reached at their endpoints", "enable-aggregator-routing?"},
			{"keys written in the same minute share an etcd lease", "lease-reuse-duration-seconds"},
			{"external URLs use the advertised address", "external-hostname"},
			{"requests are not proxied to peer API servers", "peer-ca-file"},
			{"coordinated leader election is not used", "coordinated-leadership-lease-duration coordinated-leadership-renew-deadline coordinated-leadership-retry-period"},
			{"it has no effect upstream either", "max-connection-bytes-per-sec"},
			{"audit webhook retries use --audit-webhook-initial-backoff", "audit-webhook-batch-initial-backoff"},
			{"authentication and authorization webhooks are not used", "authentication-token-webhook-cache-ttl authentication-token-webhook-version authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl authorization-webhook-version"},
		}, storageAccepted),
		refused: slices.Concat(servingRefused, []others{
			{"OIDC and webhook authentication are not implemented", "authentication-config authentication-token-webhook-config-file oidc-ca-file oidc-client-id oidc-groups-claim oidc-groups-prefix oidc-issuer-url oidc-required-claim oidc-signing-algs oidc-username-claim oidc-username-prefix"},
			{"only Node and RBAC authorization are implemented", "authorization-config authorization-policy-file authorization-webhook-config-file"},
			{"encryption at rest is not implemented", "encryption-provider-config encryption-provider-config-automatic-reload?"},
			{"admission plugins have their default configuration; enable webhooks and policies by API objects", "admission-control admission-control-config-file"},
			{"the server connects directly", "egress-selector-config-file"},
			{"CORS and HSTS headers are not implemented", "cors-allowed-origins strict-transport-security-directives"},
			{"the set of served APIs is fixed", "runtime-config"},
			{"node ports are 30000-32767 and the kubernetes Service has none", "service-node-port-range kubernetes-service-node-port"},
			{"external token signers are not implemented", "service-account-signing-endpoint"},
			{"traces are not exported", "tracing-config-file"},
		}, storageRefused),
		bind: func(flags *pflag.FlagSet) func(*cobra.Command, *slog.Logger) error {
			var f apiServerFlags
			f.bind(flags)
			return func(cmd *cobra.Command, log *slog.Logger) error {
				c, err := f.config(flags, log)
				if err != nil {
					return err
				}
				return cluster.RunAPIServer(cmd.Context(), c)
			}
		},
	}.command()
}

func (f *apiServerFlags) bind(flags *pflag.FlagSet) {
	f.serving.bind(flags, 6443)
	f.storage.bind(flags)
	f.frontProxy.bind(flags)
	f.balance.bind(flags)
	f.limits.bind(flags)
	f.audit = audit.NewOptions()
	f.audit.AddFlags(flags)
	flags.StringVar(&f.advertise, "advertise-address", "", "IP address advertised to the cluster (default --bind-address, or this host's address)")
	flags.StringVar(&f.clientCA, "client-ca-file", "", "CA bundle that verifies client certificates")
	flags.StringVar(&f.tokens, "token-auth-file", "", "CSV file of static tokens: token,user,uid[,\"group,group\"]")
	flags.BoolVar(&f.anonymous, "anonymous-auth", true, "treat requests without credentials as system:anonymous")
	flags.BoolVar(&f.bootstrapTokens, "enable-bootstrap-token-auth", false, "accept bootstrap tokens (Secrets in kube-system)")
	flags.StringVar(&f.proxyCert, "proxy-client-cert-file", "", "client certificate for extension API servers")
	flags.StringVar(&f.proxyKey, "proxy-client-key-file", "", "private key for --proxy-client-cert-file")
	flags.StringVar(&f.kubeletCert, "kubelet-client-certificate", "", "client certificate for kubelets")
	flags.StringVar(&f.kubeletKey, "kubelet-client-key", "", "private key for --kubelet-client-certificate")
	flags.StringVar(&f.kubeletCA, "kubelet-certificate-authority", "", "CA bundle that verifies kubelet serving certificates (default no verification)")
	flags.StringVar(&f.tokenKey, "service-account-signing-key-file", "", "key that signs ServiceAccount tokens")
	flags.StringArrayVar(&f.tokenKeys, "service-account-key-file", nil, "keys, public or private, that verify ServiceAccount tokens")
	flags.StringArrayVar(&f.issuers, "service-account-issuer", nil, "issuer of ServiceAccount tokens; repeat to accept additional issuers")
	flags.StringSliceVar(&f.audiences, "api-audiences", nil, "token audiences that this server accepts (default the issuer)")
	flags.StringVar(&f.jwksURI, "service-account-jwks-uri", "", "advertised URI of the ServiceAccount public keys (default this server)")
	flags.StringSliceVar(&f.serviceIPs, "service-cluster-ip-range", nil, "CIDRs for Service cluster IPs, at most one per IP family")
	flags.StringSliceVar(&f.authorization, "authorization-mode", []string{"Node", "RBAC"}, "authorization modes; only Node,RBAC is supported")
	flags.StringSliceVar(&f.admit, "enable-admission-plugins", nil, "admission plugins to require; all supported plugins are always enabled")
	flags.StringSliceVar(&f.notAdmit, "disable-admission-plugins", nil, "admission plugins that must be disabled; supported plugins cannot be")
	flags.BoolVar(&f.privileged, "allow-privileged", true, "allow privileged containers, subject to Pod Security admission")
	flags.BoolVar(&f.profiling, "profiling", true, "serve profiles at /debug/pprof/ to authorized users")
	flags.IntVar(&f.inFlight, "max-requests-inflight", 400, "maximum concurrent read requests")
	flags.IntVar(&f.mutate, "max-mutating-requests-inflight", 200, "maximum concurrent mutating requests")
	flags.BoolVar(&f.fair, "enable-priority-and-fairness", true, "share the sum of both in-flight limits by API Priority and Fairness")
}

// config reads the files that the flags name.
func (f *apiServerFlags) config(flags *pflag.FlagSet, log *slog.Logger) (cluster.APIServerConfig, error) {
	c := cluster.APIServerConfig{
		Anonymous: f.anonymous, BootstrapTokens: f.bootstrapTokens, Audiences: f.audiences, JWKSURI: f.jwksURI,
		MaxInFlight: f.inFlight, MaxMutating: f.mutate, WithoutFairness: !f.fair, Profiling: f.profiling, Logger: log,
	}
	none := func(err error) (cluster.APIServerConfig, error) { return cluster.APIServerConfig{}, err }
	if err := required(flags, "service-account-issuer", "service-account-signing-key-file", "service-account-key-file", "service-cluster-ip-range"); err != nil {
		return none(err)
	}
	if err := f.refuse(); err != nil {
		return none(err)
	}
	var err error
	if c.Store, err = f.storage.config(); err != nil {
		return none(err)
	}
	if c.Bind, err = f.serving.addrPort(); err != nil {
		return none(err)
	}
	if c.Bind.Port() == 0 {
		return none(fmt.Errorf("--secure-port=0: an API server must listen; use a port from 1 to 65535"))
	}
	if c.Advertise, err = f.advertised(c.Bind.Addr()); err != nil {
		return none(err)
	}
	if c.Serving, err = f.serving.config("kube-apiserver", net.IP(c.Advertise.AsSlice()), net.IPv4(127, 0, 0, 1)); err != nil {
		return none(err)
	}
	if c.ClientCA, _, err = authorities("client-ca-file", f.clientCA); err != nil {
		return none(err)
	}
	if c.FrontProxyCA, c.FrontProxy, err = f.frontProxy.load(); err != nil {
		return none(err)
	}
	if c.Tokens, err = tokenFile("token-auth-file", f.tokens); err != nil {
		return none(err)
	}
	if c.TokenKey, err = privateKey("service-account-signing-key-file", f.tokenKey); err != nil {
		return none(err)
	}
	if c.TokenKeys, err = publicKeys("service-account-key-file", f.tokenKeys); err != nil {
		return none(err)
	}
	if err := cmp.Or(f.balance.set(&c), f.limits.set(&c)); err != nil {
		return none(err)
	}
	own := c.TokenKey.Public()
	c.TokenKeys = slices.DeleteFunc(c.TokenKeys, func(k crypto.PublicKey) bool {
		e, ok := k.(interface{ Equal(crypto.PublicKey) bool })
		return ok && e.Equal(own)
	})
	c.Issuer, c.FormerIssuers = f.issuers[0], f.issuers[1:]
	if c.ServiceCIDRs, err = prefixes("service-cluster-ip-range", f.serviceIPs); err != nil {
		return none(err)
	}
	if err := onePerFamily("service-cluster-ip-range", c.ServiceCIDRs); err != nil {
		return none(err)
	}
	if first := c.ServiceCIDRs[0]; first.Addr().Is6() != c.Advertise.Is6() {
		return none(fmt.Errorf("--service-cluster-ip-range=%s: the first range must have the same IP family as the advertised address %s; swap the ranges, or set --advertise-address", strings.Join(f.serviceIPs, ","), c.Advertise))
	}
	if c.Kubelets, err = f.kubelets(); err != nil {
		return none(err)
	}
	if c.Audit, err = f.audit.New(log.With("component", "audit")); err != nil {
		return none(err)
	}
	pair, err := certificatePair("proxy-client-cert-file", f.proxyCert, "proxy-client-key-file", f.proxyKey)
	if err != nil {
		return none(err)
	}
	if pair != nil {
		c.ExtensionServers = *pair
	}
	return c, nil
}

// refuse says what the server cannot be told.
func (f *apiServerFlags) refuse() error {
	modes := slices.Clone(f.authorization)
	slices.Sort(modes)
	if !slices.Equal(modes, []string{"Node", "RBAC"}) {
		return fmt.Errorf("--authorization-mode=%s is not supported; use Node,RBAC", strings.Join(f.authorization, ","))
	}
	for _, p := range f.admit {
		if !slices.Contains(admissionPlugins, p) {
			return fmt.Errorf("--enable-admission-plugins=%s: unknown plugin (supported: %s)", p, strings.Join(admissionPlugins, ", "))
		}
	}
	for _, p := range f.notAdmit {
		if slices.Contains(admissionPlugins, p) {
			return fmt.Errorf("--disable-admission-plugins=%s is not supported: the plugin is always enabled; remove it from the flag", p)
		}
	}
	if f.inFlight < 0 || f.mutate < 0 {
		return errors.New("--max-requests-inflight and --max-mutating-requests-inflight must not be negative")
	}
	if !f.privileged {
		return fmt.Errorf("--allow-privileged=false is not supported; label namespaces with pod-security.kubernetes.io/enforce instead")
	}
	return nil
}

func (f *apiServerFlags) advertised(bind netip.Addr) (netip.Addr, error) {
	if f.advertise != "" {
		a, err := netip.ParseAddr(f.advertise)
		if err != nil {
			return a, fmt.Errorf("--advertise-address=%s is not a valid IP address", f.advertise)
		}
		return a, nil
	}
	if !bind.IsUnspecified() {
		return bind, nil
	}
	a, err := cluster.HostAddress()
	if err != nil {
		return a, fmt.Errorf("%w; set --advertise-address", err)
	}
	return a, nil
}

func (f *apiServerFlags) kubelets() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	pair, err := certificatePair("kubelet-client-certificate", f.kubeletCert, "kubelet-client-key", f.kubeletKey)
	if err != nil {
		return nil, err
	}
	if pair != nil {
		c.Certificates = []tls.Certificate{*pair}
	}
	_, c.RootCAs, err = authorities("kubelet-certificate-authority", f.kubeletCA)
	return c, err
}
