package admin

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/connrotation"
	"k8s.io/utils/clock"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/pki"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/kubelet/certificates"
)

// Names of a kubelet's certificates, as upstream's.
const (
	ClientName  = "kubelet-client"
	ServingName = "kubelet-server"
)

// ClientStore and servingStore hold the certificates of a node that joined, under the names
// of upstream's kubelet.
func ClientStore(p config.Paths) certificates.Current {
	return certificates.Current{Dir: p.NodePKI(), Name: ClientName}
}

func ServingStore(p config.Paths) certificates.Current {
	return certificates.Current{Dir: p.NodePKI(), Name: ServingName}
}

// JoinedCredentials are those of a node that joined.
func JoinedCredentials(p config.Paths) (*NodeCredentials, error) {
	ca, err := os.ReadFile(p.NodeCA())
	if err != nil {
		return nil, fmt.Errorf("read the cluster's CA: %w", err)
	}
	client := ClientStore(p)
	return &NodeCredentials{
		CA: ca, ClientCert: client.Path(), ClientKey: client.Path(),
		Client: client, Serving: ServingStore(p), Conns: NewConnections(), mend: JoinAgain(p.Dir),
	}, nil
}

// NodeOf is the node that runs from a data directory, and who it is: the first node of a
// cluster, or one that joined.
func NodeOf(dir string) (*config.NodeConfig, func() (*NodeCredentials, error), error) {
	p := config.Paths{Dir: dir}
	c, err := config.Load(dir)
	if err == nil {
		return c.Node(), func() (*NodeCredentials, error) {
			creds, err := EnsureCredentials(dir, c)
			if err != nil {
				return nil, err
			}
			return creds.nodeCredentials(p)
		}, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	n, err := config.LoadNode(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("no cluster or agent in %s: %w", dir, err)
	}
	if err != nil {
		return nil, nil, err
	}
	return n, func() (*NodeCredentials, error) { return JoinedCredentials(p) }, nil
}

// JoinAgain is what mends that a node's certificate has ended.
func JoinAgain(dir string) string {
	return "join again: run skiff token create on the server, then skiff agent --token TOKEN --data-dir " + dir + " here"
}

// Fixed is the certificate, whoever asks.
func Fixed(cert tls.Certificate) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &cert, nil }
}

// NodeCredentials are who a node is. It has one identity, system:node:NAME, for all that
// it runs: kubelet, proxy, DNS and pod network.
type NodeCredentials struct {
	// CA verifies the API server and the kubelet's clients, as PEM.
	CA []byte
	// ClientCert and ClientKey are files: who renews the certificate replaces them, and
	// connections made from then on use the new one.
	ClientCert, ClientKey string
	// GetCertificate is what the kubelet serves with.
	GetCertificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)

	// Client and serving are where renewed certificates are kept; nil: others renew them.
	Client, Serving certificates.Store
	// Conns are those to the API server, which are made anew with a new certificate.
	Conns *connrotation.Dialer
	// mend is what to do once the client's certificate has ended.
	mend string
	// Clock says when that is; nil: the real one.
	Clock clock.WithTicker
}

// nodeCredentials are those of the first node, from the cluster's own directory.
func (k *Credentials) nodeCredentials(p config.Paths) (*NodeCredentials, error) {
	serving, err := Certificate(k.KubeletServing)
	if err != nil {
		return nil, err
	}
	dir := pki.Dir{Path: p.PKI()}
	cert, key := dir.Files(kubeletClientName)
	servingCert, servingKey := dir.Files(kubeletServingName)
	return &NodeCredentials{
		CA: k.CA.Cert, ClientCert: cert, ClientKey: key, GetCertificate: Fixed(serving),
		Client: certificates.Pair{Cert: cert, Key: key}, Serving: certificates.Pair{Cert: servingCert, Key: servingKey},
		Conns: NewConnections(),
	}, nil
}

// NewConnections tracks connections to the API server.
func NewConnections() *connrotation.Dialer {
	return connrotation.NewDialer((&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext)
}

// FilesRead is after how long client-go is sure to read a certificate's files again.
const FilesRead = 2 * time.Second

// Renewal keeps the node's certificates good while it runs; the kubelet serves with the newest.
func (k *NodeCredentials) Renewal(n *config.NodeConfig, client kubernetes.Interface, log *slog.Logger) ([]component.Member, error) {
	subject := NodeSubject(n.NodeName)
	own := &x509.CertificateRequest{Subject: subject}
	server := &x509.CertificateRequest{Subject: subject, DNSNames: []string{n.NodeName}}
	for _, ip := range n.NodeIPs {
		server.IPAddresses = append(server.IPAddresses, ip.AsSlice())
	}
	var members []component.Member
	if k.Client != nil {
		identity, err := certificates.New(certificates.Config{
			Client: client, Store: k.Client, Signer: certificatesv1.KubeAPIServerClientKubeletSignerName, Purpose: certificatesv1.UsageClientAuth,
			Request: func() *x509.CertificateRequest { return own }, Renewed: k.Conns.CloseAll, Settle: FilesRead, Mend: k.mend, Clock: k.Clock, Logger: log,
		})
		if err != nil {
			return nil, err
		}
		members = append(members, component.Member{Name: "client certificate", Component: identity})
	}
	if k.Serving != nil {
		serving, err := certificates.New(certificates.Config{
			Client: client, Store: k.Serving, Signer: certificatesv1.KubeletServingSignerName, Purpose: certificatesv1.UsageServerAuth,
			Request: func() *x509.CertificateRequest { return server }, Clock: k.Clock, Logger: log,
		})
		if err != nil {
			return nil, err
		}
		k.GetCertificate = serving.GetCertificate
		members = append(members, component.Member{Name: "serving certificate", Component: serving})
	}
	return members, nil
}

// NodeSubject is who a node is.
func NodeSubject(name string) pkix.Name {
	return pkix.Name{CommonName: "system:node:" + name, Organization: []string{"system:nodes"}}
}
