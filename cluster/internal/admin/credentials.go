package admin

import (
	"crypto"
	"crypto/tls"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/skiff-k8s/skiff/cluster/addons"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/pki"
	"github.com/skiff-k8s/skiff/version"
)

// Credentials are the certificates and keys of a cluster on this host.
type Credentials struct {
	CA, FrontProxyCA *pki.Authority
	// TokenKey signs ServiceAccount tokens.
	TokenKey crypto.Signer

	APIServer        pki.Pair // serving
	KubeletClient    pki.Pair // API server → kubelet
	FrontProxyClient pki.Pair // API server → extension API servers
	Kubelet          pki.Pair // node → API server, system:node:<name>
	KubeletServing   pki.Pair
	Admin            pki.Pair

	// EtcdCA signs what etcd's members and their clients show; nil: there is one member.
	EtcdCA *pki.Authority
}

// File names of the first node's certificates.
const (
	kubeletClientName  = "kubelet-client"
	kubeletServingName = "kubelet"
)

// EnsureCredentials loads, makes or renews everything under the pki directory, and
// writes the admin kubeconfig.
func EnsureCredentials(dir string, c *config.Config) (*Credentials, error) {
	p := config.Paths{Dir: dir}
	d := pki.Dir{Path: p.PKI()}
	if err := checkIdentity(c, p); err != nil {
		return nil, err
	}
	var k Credentials
	var err error
	if k.CA, err = d.Authority("ca", "kubernetes"); err != nil {
		return nil, err
	}
	if k.FrontProxyCA, err = d.Authority("front-proxy-ca", "front-proxy-ca"); err != nil {
		return nil, err
	}
	if k.TokenKey, err = d.SigningKey("sa"); err != nil {
		return nil, err
	}
	if err := ensureEtcdCertificates(c, d, &k); err != nil {
		return nil, err
	}
	names, ips := ServingNames(c)
	for _, l := range []struct {
		out  *pki.Pair
		ca   *pki.Authority
		name string
		leaf pki.Leaf
	}{
		{&k.APIServer, k.CA, "apiserver", pki.Leaf{
			CommonName: "kube-apiserver", Server: true,
			DNSNames: names, IPs: ips,
		}},
		{&k.KubeletClient, k.CA, "apiserver-kubelet-client", pki.Leaf{CommonName: addons.KubeletClientUser, Client: true}},
		{&k.FrontProxyClient, k.FrontProxyCA, "front-proxy-client", pki.Leaf{CommonName: "front-proxy-client", Client: true}},
		{&k.Admin, k.CA, "admin", pki.Leaf{CommonName: "kubernetes-admin", Organizations: []string{"system:masters"}, Client: true}},
		{&k.Kubelet, k.CA, kubeletClientName, pki.Leaf{CommonName: "system:node:" + c.NodeName, Organizations: []string{"system:nodes"}, Client: true}},
		{&k.KubeletServing, k.CA, kubeletServingName, pki.Leaf{CommonName: "system:node:" + c.NodeName, Organizations: []string{"system:nodes"}, Server: true, DNSNames: []string{c.NodeName}, IPs: c.NodeIPs}},
	} {
		if *l.out, err = d.Leaf(l.ca, l.name, l.leaf); err != nil {
			return nil, err
		}
	}
	return &k, writeKubeconfig(p.Kubeconfig(), c, k.CA.Cert, k.Admin)
}

// ServingNames are what the API server's certificate is for.
func ServingNames(c *config.Config) (names []string, ips []netip.Addr) {
	names = []string{"kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc." + c.Domain, "localhost", c.NodeName}
	ips = []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}
	ips = append(append(ips, c.NodeIPs...), c.ServiceIPs(1)...)
	if a := c.Advertise(); !slices.Contains(ips, a) {
		ips = append(ips, a)
	}
	for _, s := range append(c.EndpointNames(), c.TLSSANs...) {
		if a, err := netip.ParseAddr(s); err == nil {
			ips = append(ips, a)
		} else {
			names = append(names, s)
		}
	}
	return names, ips
}

// JoinInfo is what nodes must know to join the cluster.
func JoinInfo(c *config.Config, creds *Credentials) addons.Join {
	n := c.Node()
	return addons.Join{
		ClusterName: c.Name, Server: c.PublicServer(), CA: creds.CA.Cert,
		PodCIDRs: n.PodCIDRs, ServiceCIDRs: n.ServiceCIDRs, DNS: n.DNS, Domain: n.Domain, Version: version.Kubernetes,
	}
}

func writeKubeconfig(path string, c *config.Config, ca []byte, user pki.Pair) error {
	name := "skiff"
	if c.Name != "default" {
		name += "-" + c.Name
	}
	cfg := clientcmdapi.NewConfig()
	cfg.Clusters[name] = &clientcmdapi.Cluster{Server: c.KubeconfigServer(), CertificateAuthorityData: ca}
	cfg.AuthInfos[name] = &clientcmdapi.AuthInfo{ClientCertificateData: user.Cert, ClientKeyData: user.Key}
	cfg.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name}
	cfg.CurrentContext = name
	text, err := clientcmd.Write(*cfg)
	if err != nil {
		return fmt.Errorf("encode %s: %w", filepath.Base(path), err)
	}
	if have, err := config.ReadIfExists(path); err == nil && slices.Equal(have, text) {
		return nil
	}
	return config.WriteDurably(path, text, 0o600)
}

// Certificate makes a tls.Certificate of a pair.
func Certificate(p pki.Pair) (tls.Certificate, error) {
	cert, err := tls.X509KeyPair(p.Cert, p.Key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("load certificate: %w", err)
	}
	return cert, nil
}
