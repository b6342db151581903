package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/process"
)

// Reach is how other machines reach the first node of a cluster and its API server. What is
// empty stays as it is.
type Reach struct {
	NodeName string
	NodeIPs  []netip.Addr
	// Advertise is where the API server is reached; default: the node's primary address.
	Advertise netip.Addr
	// Endpoint is what stands in front of this and further API servers: a name or address,
	// with a port unless that is the API server's.
	Endpoint string
	// TLSSANs are further names and addresses in its certificate.
	TLSSANs []string
	// SigningDuration is how long certificates of the cluster's signers last.
	SigningDuration time.Duration
}

// Token makes a bootstrap token of the cluster that is up.
func (r *Running) Token(ctx context.Context, ttl time.Duration, description string) (admin.Token, error) {
	cfg, err := admin.ClientConfig(r.Paths)
	if err != nil {
		return admin.Token{}, err
	}
	client, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return admin.Token{}, fmt.Errorf("create client: %w", err)
	}
	return admin.CreateToken(ctx, client, r.Paths, ttl, description)
}

// Halt ends the processes of a cluster or node, those of further nodes on this host included; containers go on.
func Halt(ctx context.Context, dir string) error {
	p := config.Paths{Dir: dir}
	var errs []error
	if c, err := config.Load(dir); err == nil { // else a node that joined
		for _, s := range c.Nodes {
			errs = append(errs, process.Stop(ctx, p.NodeDir(s.Name).Lock(config.Node), 20*time.Second))
		}
	}
	return errors.Join(append(errs, process.Stop(ctx, p.Lock(config.Node), 20*time.Second), process.Stop(ctx, p.Lock(config.ControlPlane), 20*time.Second))...)
}

// serverToken is how long the join command holds that a server prints when it starts.
const serverToken = 24 * time.Hour

// RunServer starts a control plane and its node, prints the join command and supervises the
// processes until ctx is done. It waits for an etcd quorum without a time limit. When it returns,
// no process that it started is still running; containers keep running.
func RunServer(ctx context.Context, o UpOptions) (err error) {
	r, notify := &Running{opts: o, awaitQuorum: true}, takeNotifySocket()
	defer func() {
		if ctx.Err() != nil {
			err = nil // stopped on request
		}
		if r.launched.Load() {
			err = errors.Join(err, Halt(context.WithoutCancel(ctx), o.Dir))
		}
	}()
	if err := r.up(ctx); err != nil {
		return err
	}
	if err := r.FollowFile(ctx); err != nil {
		return err
	}
	token, err := r.Token(ctx, serverToken, "printed by skiff server when it started")
	fmt.Fprintf(o.Progress, "cluster %q is up\n  export KUBECONFIG=%s\n", r.Config.Name, r.Paths.Kubeconfig())
	if err != nil { // a full store or a failing webhook can be fixed only while the cluster runs
		fmt.Fprintf(o.Progress, "warning: no join token was created: %v\n", err)
	} else {
		fmt.Fprintf(o.Progress, "other machines join with (valid for %s; see skiff token create):\n  %s\n", serverToken, JoinCommand(r.Config, token))
	}
	fmt.Fprintf(o.Progress, "Ctrl-C stops it; its containers keep running until skiff down --data-dir %s\n", o.Dir)
	r.launched.Store(true) // from here on it also owns the processes that were already running
	notify.ready(o.Progress)
	return r.Supervise(ctx)
}
