package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/controlplane"
	"github.com/skiff-k8s/skiff/cluster/internal/node"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/internal/logfile"
	"github.com/skiff-k8s/skiff/kubelet"
)

// ComponentArgs applies the flags of the standalone components to the built-in ones. The command
// line provides it, because it owns those flags. A component whose function is nil fails to
// start if it has extra arguments.
type ComponentArgs struct {
	APIServer   APIServerArgs
	Scheduler   func(*SchedulerConfig, map[string][]string) error
	Controllers func(*ControllersConfig, map[string][]string) error
	Kubelet     func(*kubelet.Config, map[string][]string) error
}

// RunControlPlane runs the control plane of the cluster in dir until ctx is done.
func (a ComponentArgs) RunControlPlane(ctx context.Context, dir string) error {
	defer logfile.Rotate(config.Paths{Dir: dir}.Log(config.ControlPlane))()
	return controlplane.RunControlPlane(ctx, dir, controlplane.Args{APIServer: a.APIServer, Scheduler: a.Scheduler, Controllers: a.Controllers})
}

// RunNode runs the node in dir until ctx is done.
func (a ComponentArgs) RunNode(ctx context.Context, dir string) error {
	defer logfile.Rotate(config.Paths{Dir: dir}.Log(config.Node))()
	return node.RunNode(ctx, dir, a.Kubelet)
}

// check rejects extra arguments that a component would not start with, and writes warnings to w.
func (a ComponentArgs) check(c *config.Config, g settings.Given, w io.Writer) error {
	log := slog.New(slog.NewTextHandler(cmp.Or(w, io.Discard), &slog.HandlerOptions{Level: slog.LevelWarn}))
	return cmp.Or(
		checkArgs(c, g, config.APIServer, settings.APIServerArgs, a.APIServer, &APIServerConfig{Serving: &tls.Config{}, Logger: log}),
		checkArgs(c, g, config.Scheduler, settings.SchedulerArgs, a.Scheduler, &SchedulerConfig{Logger: log}),
		checkArgs(c, g, config.ControllerManager, settings.ControllerArgs, a.Controllers, &ControllersConfig{}),
		checkArgs(c, g, config.Kubelet, settings.KubeletArgs, a.Kubelet, &kubelet.Config{Logger: log}),
	)
}

func checkArgs[C any](c *config.Config, g settings.Given, name string, s settings.Args, apply func(*C, map[string][]string) error, scratch *C) error {
	if c.Lacks(name) {
		if len(s.In(g)) > 0 {
			return fmt.Errorf("--%s: %s is disabled by --without; remove one of the settings", s.Flag, name)
		}
		return nil
	}
	if apply == nil {
		return nil // the process validates them when it starts
	}
	return settings.ApplyArgs(s, c, apply, scratch)
}
