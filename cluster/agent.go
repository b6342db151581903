package cluster

import (
	"context"
	"fmt"
	"os"

	"github.com/skiff-k8s/skiff/cluster/check"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/join"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/cluster/process"
)

// RunAgent joins a cluster, unless that was done before, and runs this machine's node in the
// foreground until ctx ends. Containers and rules stay as they are then.
func RunAgent(ctx context.Context, o JoinOptions) error { return ComponentArgs{}.RunAgent(ctx, o) }

// RunAgent is like the function RunAgent, and also applies extra kubelet arguments.
func (a ComponentArgs) RunAgent(ctx context.Context, o JoinOptions) error {
	p, notify := config.Paths{Dir: o.Dir}, takeNotifySocket()
	if err := config.Validate("agent", o.Dir); err != nil {
		return err
	}
	pid, err := process.Running(p.Lock(config.Node))
	if err != nil {
		return err
	}
	if pid != 0 {
		return fmt.Errorf("the node in %s is already running (pid %d); stop it first", o.Dir, pid)
	}
	wanted := &config.Config{KubeletPort: config.DefaultKubeletPort}
	if saved, err := config.LoadNode(o.Dir); err == nil { // Join reports any other error
		wanted = saved.AsConfig()
	}
	if err := o.Settings.Apply(wanted, settings.New); err != nil {
		return err
	}
	if err := a.check(wanted, o.Settings, o.Progress); err != nil {
		return o.Settings.Blame(err)
	}
	if err := check.Problems(check.Host(check.Config{DataDir: o.Dir, Ports: []uint16{wanted.KubeletPort}, ExternalRuntime: externalRuntime(wanted)})); err != nil {
		return err
	}
	n, err := join.Join(ctx, o)
	if err != nil {
		return o.Settings.Blame(err)
	}
	if err := os.MkdirAll(p.Run(), 0o755); err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}
	fmt.Fprintf(o.Progress, "node %s of the cluster at %s runs in the foreground; Ctrl-C stops it (its containers keep running until skiff down --data-dir %s)\n", n.NodeName, n.Server, o.Dir)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if notify != "" {
		go func() {
			if waitAgent(ctx, n, p) == nil {
				notify.ready(o.Progress)
			}
		}()
	}
	return a.RunNode(ctx, o.Dir)
}
