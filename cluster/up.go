package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/skiff-k8s/skiff/cluster/clusterfile"
	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/join"
)

// UpOptions say which cluster to bring up.
type UpOptions struct {
	Name, Dir string
	// Executable is the skiff binary that both processes run.
	Executable string
	// PlainHTTPRegistries replace those of cluster.json where given.
	PlainHTTPRegistries []string
	// Registries replaces how registries are reached where given.
	Registries *config.Registries
	// RuntimeEndpoint replaces the CRI socket of another runtime where given, unix:///…;
	// "built-in": none again.
	RuntimeEndpoint string
	// PodNetwork changes how pods are connected where given.
	PodNetwork config.PodNetworkChange
	// Without replaces the components that others run where given.
	Without []string
	// LoadBalancerPools replace those that Services get addresses of where given; "none": none any more.
	LoadBalancerPools []string
	// Audit replaces what cluster.json says where given.
	Audit config.AuditConfig
	// Etcd is the etcd to make a new cluster on; nil: one of its own.
	Etcd *config.ExternalEtcd
	// Reach says how other machines reach the cluster.
	Reach Reach
	// Join makes it a further control plane of another machine's cluster.
	Join join.ControlPlaneJoin
	// Wanted is what a new cluster must have.
	Wanted config.Wanted
	// Nodes is how many nodes the cluster has on this host, the first one included; 0: as many as it has.
	Nodes int
	// File is what the cluster is to be like; nil: as it is.
	File *clusterfile.File
	// Settings take precedence over the fields above.
	Settings Settings
	// Args validates extra arguments before anything is changed. It may be empty.
	Args ComponentArgs
	// Progress gets a line for each step.
	Progress io.Writer
	// Timeout for everything; 0: two minutes.
	Timeout time.Duration
}

// Running is a cluster that is up.
type Running struct {
	Config *config.Config
	Paths  config.Paths
	opts   UpOptions
	steps  *steps
	// awaitQuorum lifts the time limit while other control planes are down.
	awaitQuorum bool
	// launched is set once a process has been started.
	launched atomic.Bool
}

// Up starts what does not run of a cluster and returns once its node is Ready and its DNS
// answers, or with the reason why not. Processes that it started go on after an error.
func Up(ctx context.Context, o UpOptions) (*Running, error) {
	r := &Running{opts: o}
	if err := r.up(ctx); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *Running) up(ctx context.Context) error {
	o := &r.opts
	if err := config.Validate(o.Name, o.Dir); err != nil {
		return err
	}
	if err := o.collectSettings(); err != nil {
		return err
	}
	if o.Timeout == 0 {
		o.Timeout = 2 * time.Minute
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := time.AfterFunc(o.Timeout, func() { cancel(context.DeadlineExceeded) })
	defer limit.Stop()
	p := config.Paths{Dir: o.Dir}
	s := newSteps(o.Progress)
	if err := admin.CheckStore(p); err != nil {
		return err
	}
	if err := o.joinControlPlane(ctx, s); err != nil {
		return o.Settings.Blame(err)
	}
	c, release, err := prepare(p, *o, s)
	if err != nil {
		return err
	}
	defer release()
	r.Config, r.Paths, r.steps = c, p, s
	limit.Stop() // copying images takes as long as their size requires
	if err := r.seedImages(ctx); err != nil {
		return err
	}
	limit.Reset(o.Timeout)
	if err := r.endOutdated(ctx); err != nil {
		return err
	}
	for _, role := range []config.Role{config.ControlPlane, config.Node} {
		child, err := r.ensure(r.role(role))
		if err != nil {
			return err
		}
		var stop context.CancelFunc
		ctx, stop = r.tend(ctx, r.role(role), child)
		defer stop()
	}
	if err := r.awaitAPI(ctx, limit); err != nil {
		return err
	}
	ctx, stop, err := r.startNodes(ctx) // they start while the first one gets ready
	if err != nil {
		return err
	}
	defer stop()
	if err := r.await(ctx, "node ready", waitNode); err != nil {
		return err
	}
	if err := r.await(ctx, "cluster DNS answers", waitDNS); err != nil {
		return err
	}
	if len(c.Nodes) > 0 {
		if err := r.await(ctx, "additional nodes ready", waitFurther); err != nil {
			return err
		}
	}
	if err := r.labelNodes(ctx); err != nil {
		return err
	}
	if err := r.publishSettings(ctx); err != nil {
		return err
	}
	return r.lookAround(ctx)
}

// awaitAPI waits for the API server. While that depends on other control planes, a server's time
// limit is suspended: after a power failure they may start much later.
func (r *Running) awaitAPI(ctx context.Context, limit *time.Timer) error {
	if r.awaitQuorum && r.Config.SeveralMembers() {
		limit.Stop()
		defer limit.Reset(r.opts.Timeout)
		notice := time.AfterFunc(10*time.Second, func() { r.steps.done("waiting for etcd quorum; start the other control planes") })
		defer notice.Stop()
	}
	return r.await(ctx, "API server ready", waitAPI)
}

// await waits for a step, or tells which process ended that it needs.
func (r *Running) await(ctx context.Context, step string, wait func(context.Context, *config.Config, config.Paths) error) error {
	if err := wait(ctx, r.Config, r.Paths); err != nil {
		if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.DeadlineExceeded) {
			err = cause
		}
		return fmt.Errorf("%s: %w (logs: %s)", step, err, r.Paths.Logs())
	}
	r.steps.done(step)
	return nil
}
