package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/skiff-k8s/skiff/cluster/certs"
	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/join"
)

// joinControlPlane makes the data directory of a further control plane; one that has joined is
// left as it is, and needs none of the flags again.
func (o *UpOptions) joinControlPlane(ctx context.Context, s *steps) error {
	c, err := config.Load(o.Dir)
	switch {
	case err == nil && c.Joined == nil && o.Join.Given():
		return fmt.Errorf("--data-dir %s holds a control plane that others join; use another directory to join one, or leave out --server, --token and --certificate-key", o.Dir)
	case err == nil || !o.Join.Given():
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if c, err = o.newJoined(ctx); err != nil {
		return err
	}
	s.done("joined at " + c.PublicServer())
	return nil
}

func (o *UpOptions) newJoined(ctx context.Context) (*config.Config, error) {
	j := o.Join
	if j.CertificateKey == "" {
		return nil, errors.New("--certificate-key is required: skiff token create --control-plane prints it on a control plane (a node alone joins with skiff agent)")
	}
	key, err := certs.ParseKey(j.CertificateKey)
	if err != nil {
		return nil, fmt.Errorf("--certificate-key %w", err)
	}
	server, err := join.ServerURL(j.Server)
	if err != nil {
		return nil, err
	}
	as := join.JoinOptions{Dir: o.Dir, Server: server, Token: j.Token, CAHash: j.CAHash, SkipCA: j.SkipCA, Progress: o.Progress}
	token, err := as.ParsedToken()
	if err != nil {
		return nil, err
	}
	if err := join.Unused(o.Dir); err != nil {
		return nil, err
	}
	ca, err := as.Discover(ctx, server, token)
	if err != nil {
		return nil, err
	}
	client, err := kubernetes.NewForConfig(&rest.Config{
		Host: server, UserAgent: "skiff", BearerToken: token.Bearer(), TLSClientConfig: rest.TLSClientConfig{CAData: ca}, Timeout: time.Minute,
	})
	if err != nil {
		return nil, fmt.Errorf("make client: %w", err)
	}
	c, err := config.NewConfig(o.Name)
	if err != nil {
		return nil, err
	}
	if o.Reach.NodeName != "" {
		c.NodeName = o.Reach.NodeName
	}
	if len(o.Reach.NodeIPs) > 0 {
		c.NodeIPs = o.Reach.NodeIPs
	} else if a, err := join.AddressTowards(server); err == nil {
		c.NodeIPs[0] = a
	}
	if err := join.NameFree(ctx, client, c.NodeName); err != nil {
		return nil, join.Explain(server, err)
	}
	bundle, err := certs.Download(ctx, client, key)
	if err != nil {
		return nil, join.Explain(server, err)
	}
	if mine, err := admin.CAHashes(bundle.Files["ca.crt"]); err != nil || token.CAHash != "" && mine[0] != token.CAHash {
		return nil, fmt.Errorf("the cluster's keys in Secret kube-system/%s are not of the CA that the token says; make a new command: skiff token create --control-plane", certs.SecretName)
	}
	if err := join.ReadJoin(ctx, c, client, ca, bundle.Settings); err != nil {
		return nil, join.Explain(server, err)
	}
	if err := takeJoined(c, *o); err != nil {
		return nil, err
	}
	if err := bundle.Write((config.Paths{Dir: o.Dir}).PKI()); err != nil {
		return nil, err
	}
	return c, c.Save(o.Dir) // last: it makes the directory a control plane's
}

// takeJoined checks what the user says against the cluster.
func takeJoined(c *config.Config, o UpOptions) error {
	if o.Reach.Endpoint != "" {
		if got, err := config.ParseEndpoint(o.Reach.Endpoint, c.APIPort); err != nil {
			return err
		} else if got != c.ControlPlaneEndpoint {
			return fmt.Errorf("--control-plane-endpoint=%s: the cluster has %s; leave it out", o.Reach.Endpoint, c.ControlPlaneEndpoint)
		}
	}
	switch {
	case c.Etcd == nil && o.Etcd != nil:
		return errors.New("--etcd-servers: this cluster's control planes are etcd's members themselves; leave it out")
	case c.Etcd != nil && o.Etcd == nil:
		return fmt.Errorf("this cluster keeps its state in an external etcd: give --etcd-servers %s, and --etcd-cafile, --etcd-certfile and --etcd-keyfile as on the other control planes", strings.Join(c.Etcd.Servers, ","))
	case c.Etcd != nil:
		c.Etcd = o.Etcd
	}
	n := c.Node()
	return join.CheckNode(n)
}
