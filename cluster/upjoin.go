package cluster

import (
	"cmp"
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
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
)

// joinControlPlane makes the data directory of a further control plane; one that has joined is
// left as it is, and needs none of the flags again.
func (o *UpOptions) joinControlPlane(ctx context.Context, s *steps) error {
	c, err := config.Load(o.Dir)
	switch {
	case err == nil && c.Joined == nil && o.Join.Given():
		return fmt.Errorf("--data-dir %s holds the first control plane of a cluster; use another directory to join one, or remove --server, --token and --certificate-key", o.Dir)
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
		return nil, errors.New("--certificate-key is required: skiff token create --control-plane prints it on a control plane (worker nodes join with skiff agent)")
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
		return nil, fmt.Errorf("create client: %w", err)
	}
	c, err := config.NewConfig(o.Name)
	if err != nil {
		return nil, err
	}
	c.NodeName = cmp.Or(settings.NodeName.In(o.Settings), c.NodeName)
	if ips := settings.NodeIPs.In(o.Settings); len(ips) > 0 {
		c.NodeIPs = ips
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
		return nil, fmt.Errorf("the cluster's keys in Secret kube-system/%s do not match the token's CA; create a new join command: skiff token create --control-plane", certs.SecretName)
	}
	shared, err := join.ReadJoin(ctx, c, client, ca, bundle.Settings)
	if err != nil {
		return nil, join.Explain(server, err)
	}
	if err := takeJoined(c, *o, shared); err != nil {
		return nil, err
	}
	if err := bundle.Write((config.Paths{Dir: o.Dir}).PKI()); err != nil {
		return nil, err
	}
	return c, c.Save(o.Dir) // last: it makes the directory a control plane's
}

// takeJoined gives a joining control plane the cluster's settings and its own, if they agree.
func takeJoined(c *config.Config, o UpOptions, shared settings.Shared) error {
	switch external := len(settings.EtcdServers.In(o.Settings)) > 0; {
	case c.Etcd == nil && external:
		return errors.New("--etcd-servers: this cluster uses the embedded etcd; remove the setting")
	case c.Etcd != nil && !external:
		return fmt.Errorf("this cluster uses an external etcd: set --etcd-servers %s, and --etcd-cafile, --etcd-certfile and --etcd-keyfile as on the other control planes", strings.Join(c.Etcd.Servers, ","))
	case external:
		c.Etcd = &config.ExternalEtcd{Prefix: c.Etcd.Prefix} // its files are on another machine
	}
	before, p := *c, config.Paths{Dir: o.Dir}
	if err := o.Settings.Apply(c, settings.New); err != nil {
		return err
	}
	if err := shared.Inherit(c, p, settings.ControlPlanes, o.Settings); err != nil {
		return err
	}
	if err := checkControlPlane(c, &before, p); err != nil {
		return err
	}
	// What this machine overrides while joining is not a change to the whole cluster.
	own, err := settings.Share(c, settings.Cluster)
	if err != nil {
		return err
	}
	c.Synced = own.Values
	return join.CheckNode(c.Node())
}
