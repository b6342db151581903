package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/join"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/cluster/process"
)

// outdated are the roles that run with other settings than the configuration has now.
func (r *Running) outdated() ([]program, error) {
	var out []program
	c := r.Config
	if !settings.OfControlPlane(c).Recorded(r.Paths, config.ControlPlane) {
		out = append(out, r.role(config.ControlPlane))
	}
	if !settings.OfNode(c.Node(), c).Recorded(r.Paths, config.Node) {
		out = append(out, r.role(config.Node))
	}
	for _, s := range c.Staying() {
		if !settings.OfNode(c.FurtherNode(s), nil).Recorded(r.Paths.NodeDir(s.Name), config.Node) {
			out = append(out, r.agent(s))
		}
	}
	slices.Reverse(out) // nodes stop while the API is still up
	running := out[:0]
	for _, p := range out {
		pid, err := process.Running(p.lock)
		if err != nil {
			return nil, err
		}
		if pid != 0 {
			running = append(running, p)
		}
	}
	return running, nil
}

// endOutdated ends the processes that run with former settings; they are started again like any
// that do not run. Pods go on.
func (r *Running) endOutdated(ctx context.Context) error {
	programs, err := r.outdated()
	if err != nil {
		return err
	}
	for _, p := range programs {
		if err := process.Stop(ctx, p.lock, 20*time.Second); err != nil {
			return fmt.Errorf("stop %s to apply new settings: %w", p.name, err)
		}
		r.steps.done(p.short() + " stopped for new settings")
	}
	return nil
}

// publishSettings passes the cluster-wide settings on to agents.
func (r *Running) publishSettings(ctx context.Context) error {
	client, err := admin.Client(r.Paths)
	if err != nil {
		return err
	}
	changed, err := join.PublishSettings(ctx, client, r.Config, r.Paths)
	if err != nil { // an admission webhook that is not up yet must not keep the cluster down
		fmt.Fprintf(r.opts.Progress, "  warning: %v; run this command again before agents join or restart\n", err)
	} else if len(changed) > 0 {
		fmt.Fprintf(r.opts.Progress, "  agents on other machines apply the new %s when they restart\n", strings.Join(changed, ", "))
	}
	return nil
}
