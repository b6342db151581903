package join

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/host/netlink"
)

// JoinOptions say which cluster a machine joins, and as what.
type JoinOptions struct {
	// Dir is the node's data directory.
	Dir string
	// Server is the API server: a URL, or host[:port].
	Server string
	// Token as skiff token create makes it. A node that has joined needs none.
	Token string
	// CAHash is that of the CA where the token has none; SkipCA joins without it.
	CAHash string
	SkipCA bool

	// NodeName and NodeIPs default to the host's name and to the address that reaches the server.
	NodeName string
	NodeIPs  []netip.Addr
	Labels   map[string]string
	Taints   []corev1.Taint
	// Capacity is the node's share of the machine; nil: all of it.
	Capacity            corev1.ResourceList
	PlainHTTPRegistries []string
	// PodNetwork changes how pods are connected where given.
	PodNetwork config.PodNetworkChange
	// CgroupRoot is the parent of the node's cgroups; empty: one that is new.
	CgroupRoot string
	// RuntimeEndpoint is the CRI socket of another runtime; empty: the built-in one.
	RuntimeEndpoint string

	// Settings take precedence over the fields above.
	Settings settings.Given
	// Progress gets lines about what is waited for.
	Progress io.Writer
	Logger   *slog.Logger
}

// Join makes the data directory of a node of another machine's cluster, or takes it up as it
// is: who has joined has an identity of its own and needs no token again. A server that
// cannot be reached is tried until ctx ends.
func Join(ctx context.Context, o JoinOptions) (*config.NodeConfig, error) {
	o.collectSettings()
	server, err := ServerURL(o.Server)
	if err != nil {
		return nil, err
	}
	n, err := config.LoadNode(o.Dir)
	if err == nil {
		return rejoin(ctx, o, n, server)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err := Unused(o.Dir); err != nil {
		return nil, err
	}
	token, err := o.ParsedToken()
	if err != nil {
		return nil, err
	}
	if n, err = o.newNode(server); err != nil {
		return nil, err
	}
	return n, o.enroll(ctx, n, token)
}

// rejoin takes up a node that has joined; flags count for more than what is stored.
func rejoin(ctx context.Context, o JoinOptions, n *config.NodeConfig, server string) (*config.NodeConfig, error) {
	state, err := StateOf(n, false)
	if err != nil {
		return nil, err
	}
	if err := o.applySettings(n, state); err != nil {
		return nil, err
	}
	if server != "" {
		n.Server = server
	}
	if err := FollowAddresses(n, o.NodeIPs); err != nil {
		return nil, err
	}
	cert, err := admin.ClientStore((config.Paths{Dir: o.Dir})).Load()
	switch {
	case err == nil && time.Now().Before(cert.Leaf.NotAfter):
		if err := o.refreshSettings(ctx, n); err != nil {
			return nil, err
		}
		return n, n.Save(o.Dir)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case o.Token == "" && err == nil:
		return nil, fmt.Errorf("the certificate of node %q expired at %s while the node was off; %s (if that time is in the future, correct this machine's clock instead)",
			n.NodeName, cert.Leaf.NotAfter.UTC().Format(time.RFC3339), admin.JoinAgain(o.Dir))
	}
	if o.Server == "" {
		o.Server = n.Server // it is known; a new token is all that it takes
	}
	token, err := o.ParsedToken()
	if err != nil {
		return nil, err
	}
	return n, o.enroll(ctx, n, token)
}

// Unused rejects a directory that a joining machine cannot use.
func Unused(dir string) error {
	if _, err := os.Stat(config.Paths{Dir: dir}.Config()); err == nil {
		return fmt.Errorf("--data-dir %s holds a cluster of its own; use another directory to join one", dir)
	}
	return config.CheckUnused(dir, "node.json")
}

// ServerURL reads what --server says.
func ServerURL(s string) (string, error) {
	if s == "" {
		return "", nil
	}
	if !strings.Contains(s, "://") {
		s = "https://" + s
	}
	u, err := url.Parse(s)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return "", fmt.Errorf("--server %q is not a server URL such as https://192.0.2.1:6443", s)
	}
	if u.Scheme != "https" {
		return "", fmt.Errorf("--server %q: the API is served over https only", s)
	}
	port := u.Port()
	if port == "" {
		port = fmt.Sprint(config.DefaultAPIPort)
	}
	return "https://" + net.JoinHostPort(u.Hostname(), port), nil
}

// ParsedToken reads the token, whose CA's hash may be a flag of its own.
func (o *JoinOptions) ParsedToken() (admin.Token, error) {
	if o.Server == "" {
		return admin.Token{}, errors.New("--server is required: the URL that skiff token create prints on the server")
	}
	if o.Token == "" {
		return admin.Token{}, errors.New("--token is required: create one with skiff token create on the server")
	}
	t, err := admin.ParseToken(o.Token)
	if err != nil {
		return admin.Token{}, fmt.Errorf("--token %w", err)
	}
	if o.CAHash != "" {
		hash, err := admin.ParseCAHash(o.CAHash)
		if err != nil {
			return admin.Token{}, fmt.Errorf("--ca-cert-hash %w", err)
		}
		if t.CAHash != "" && t.CAHash != hash {
			return admin.Token{}, errors.New("--ca-cert-hash differs from the hash in --token; remove one of them")
		}
		t.CAHash = hash
	}
	if t.CAHash == "" && !o.SkipCA {
		return admin.Token{}, errors.New("--token has no hash of the cluster's CA, so anyone could impersonate the server: use the whole token from skiff token create, add --ca-cert-hash, or accept the risk with --insecure-skip-ca-verification")
	}
	return t, nil
}

// newNode is the node before it knows the cluster.
func (o *JoinOptions) newNode(server string) (*config.NodeConfig, error) {
	n := &config.NodeConfig{Server: server, KubeletPort: config.DefaultKubeletPort, Capacity: o.Capacity}
	if err := o.applySettings(n, settings.New); err != nil {
		return nil, err
	}
	var err error
	if n.NodeName == "" {
		if n.NodeName, err = config.HostNodeName(); err != nil {
			return nil, err
		}
	}
	id, err := config.RandomID()
	if err != nil {
		return nil, err
	}
	n.Bridge = "sk" + id[:4]
	if n.CgroupRoot == "" {
		n.CgroupRoot = "/skiff-" + id[:8]
	}
	return n, FollowAddresses(n, o.NodeIPs)
}

// enroll gets the node its identity and the cluster's settings; what it writes last makes it
// one that has joined.
func (o *JoinOptions) enroll(ctx context.Context, n *config.NodeConfig, token admin.Token) error {
	ca, err := o.Discover(ctx, n.Server, token)
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(&rest.Config{
		Host: n.Server, UserAgent: "skiff", BearerToken: token.Bearer(), TLSClientConfig: rest.TLSClientConfig{CAData: ca}, Timeout: time.Minute,
	})
	if err != nil {
		return fmt.Errorf("create client: %w", err)
	}
	if err := workerNameFree(ctx, client, n.NodeName); err != nil {
		return Explain(n.Server, err)
	}
	if err := readSettings(ctx, n, client, ca); err != nil {
		return Explain(n.Server, err)
	}
	_, shared, err := readShared(ctx, client)
	if err != nil {
		return Explain(n.Server, err)
	}
	if err := o.inherit(n, shared); err != nil {
		return err
	}
	if len(o.NodeIPs) == 0 {
		addFamilies(n, netlink.DefaultAddressOf)
	}
	if err := CheckNode(n); err != nil {
		return err
	}
	cert, key, err := o.requestCertificate(ctx, client, n.NodeName)
	if err != nil {
		return Explain(n.Server, err)
	}
	p := config.Paths{Dir: o.Dir}
	if err := os.MkdirAll(p.NodePKI(), 0o700); err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}
	if err := config.WriteDurably(p.NodeCA(), ca, 0o644); err != nil {
		return err
	}
	if err := n.Save(o.Dir); err != nil {
		return err
	}
	return admin.ClientStore(p).Save(cert, key)
}

// NameFree refuses the name of another node that lives. One that is there but silent is
// taken up again by whoever has its name, as with upstream.
func NameFree(ctx context.Context, client kubernetes.Interface, name string) error {
	node, err := client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("look for node %s: %w", name, err)
	}
	if i := slices.IndexFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeReady }); i >= 0 && node.Status.Conditions[i].Status != corev1.ConditionUnknown {
		return fmt.Errorf("node name %q is taken by a running node (machine %s); choose another with --node-name, or delete that node first: kubectl delete node %s",
			name, node.Status.NodeInfo.MachineID, name)
	}
	return nil
}

// CheckNode refuses what cannot work together.
func CheckNode(n *config.NodeConfig) error {
	for _, ip := range n.NodeIPs {
		for _, l := range []struct {
			what  string
			cidrs []netip.Prefix
		}{{"pods", n.PodCIDRs}, {"Services", n.ServiceCIDRs}} {
			for _, c := range l.cidrs {
				if c.Contains(ip) {
					return fmt.Errorf("the node's address %s is inside the range of the cluster's %s (%s): set another with --node-ip, or create the cluster with other CIDRs", ip, l.what, c)
				}
			}
		}
	}
	return nil
}

// pinned returns the certificates of a bundle whose hash is the token's.
func pinned(bundle []byte, hash, server string) ([]byte, error) {
	hashes, err := admin.CAHashes(bundle)
	if err != nil {
		return nil, err
	}
	i := slices.Index(hashes, hash)
	if i < 0 {
		return nil, fmt.Errorf("%s has a CA that does not match the token (%s, not %s): it is another cluster, or the connection is being intercepted; use the join command of this cluster (skiff token create)",
			server, strings.Join(hashes, " "), hash)
	}
	for ; ; i-- {
		var block *pem.Block
		if block, bundle = pem.Decode(bundle); i == 0 {
			return pem.EncodeToMemory(block), nil
		}
	}
}
