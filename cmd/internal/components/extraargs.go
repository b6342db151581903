package components

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/skiff-k8s/skiff/cluster"
)

// setExtraArgs sets a built-in component's extra arguments on flags. It rejects by name every
// flag of the standalone command that would have no effect there.
func setExtraArgs(standalone *cobra.Command, flags *pflag.FlagSet, allowed func(name string) bool, args map[string][]string) error {
	for _, name := range slices.Sorted(maps.Keys(args)) {
		known := standalone.Flags().Lookup(name)
		if known == nil {
			return fmt.Errorf("--%s: skiff %s has no such flag", name, standalone.Name())
		}
		if v, ok := known.Value.(*ignored); ok {
			return fmt.Errorf("--%s: not supported (%s); remove it", name, v.why)
		}
		if !allowed(name) {
			return fmt.Errorf("--%s: applies only to the standalone skiff %s; remove it", name, standalone.Name())
		}
		for _, v := range args[name] {
			if err := flags.Set(name, v); err != nil {
				return fmt.Errorf("--%s: %w", name, err)
			}
		}
	}
	return nil
}

// electionTiming are the leader election flags that a built-in component accepts.
var electionTiming = []string{"leader-elect-lease-duration", "leader-elect-renew-deadline", "leader-elect-retry-period"}

func (e *election) setTiming(to *cluster.Election) error {
	c, err := e.config()
	to.LeaseDuration, to.RenewDeadline, to.RetryPeriod = c.LeaseDuration, c.RenewDeadline, c.RetryPeriod
	return err
}

// SchedulerArgs applies flags of skiff kube-scheduler to the built-in scheduler.
func SchedulerArgs(c *cluster.SchedulerConfig, args map[string][]string) error {
	var f schedulerFlags
	flags := pflag.NewFlagSet("scheduler.extraArgs", pflag.ContinueOnError)
	f.election.bind(flags, cluster.Scheduler)
	flags.StringVar(&f.file, "config", "", "")
	allowed := func(name string) bool { return name == "config" || slices.Contains(electionTiming, name) }
	if err := setExtraArgs(KubeSchedulerCommand(), flags, allowed, args); err != nil {
		return err
	}
	if f.file != "" {
		before := f.election
		if err := f.read(c); err != nil {
			return err
		}
		if f.client != (client{}) {
			return fmt.Errorf("--config: %s: clientConnection applies only to the standalone scheduler; remove it", f.file)
		}
		if e := f.election; !e.on || e.name != before.name || e.namespace != before.namespace {
			return fmt.Errorf("--config: %s: leaderElection: only the durations can be changed for the built-in scheduler", f.file)
		}
	}
	return f.election.setTiming(&c.Election)
}

// ControllerArgs applies flags of skiff kube-controller-manager to the built-in controllers.
func ControllerArgs(c *cluster.ControllersConfig, args map[string][]string) error {
	f := controllerFlags{signing: map[string]*pair{}}
	flags := pflag.NewFlagSet("controllerManager.extraArgs", pflag.ContinueOnError)
	f.bind(flags)
	allowed := func(name string) bool {
		return name == "controllers" || name == "node-monitor-grace-period" || name == "cluster-signing-duration" ||
			strings.HasPrefix(name, "horizontal-pod-autoscaler-") || slices.Contains(electionTiming, name)
	}
	err := setExtraArgs(KubeControllerManagerCommand(), flags, allowed, args)
	if err != nil {
		return err
	}
	if flags.Changed("cluster-signing-duration") {
		return fmt.Errorf("--cluster-signing-duration: set controllerManager.signingDuration instead")
	}
	if f.grace <= 0 {
		return fmt.Errorf("--node-monitor-grace-period: %s is not a positive duration", f.grace)
	}
	if err := f.autoscaling.Validate(); err != nil {
		return err
	}
	if c.Disabled, err = disabledControllers(f.controllers); err != nil {
		return err
	}
	c.NodeGrace, c.Autoscaling = f.grace, f.autoscaling
	return f.election.setTiming(&c.Election)
}
