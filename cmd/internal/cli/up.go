package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/cluster/clusterfile"
	"github.com/skiff-k8s/skiff/cmd/internal/components"
)

// componentArgs connects the standalone components' flags to the built-in components.
var componentArgs = cluster.ComponentArgs{
	APIServer: components.ExtraArgs, Scheduler: components.SchedulerArgs, Controllers: components.ControllerArgs, Kubelet: components.KubeletArgs,
}

// startFlags are the flags that up and server share.
type startFlags struct {
	target
	nodes    int
	settings func() (cluster.Settings, error)
}

func (s *startFlags) bind(cmd *cobra.Command, c cluster.Command) {
	s.flags(cmd)
	bindClusterFile(cmd)
	cmd.Flags().IntVar(&s.nodes, "nodes", 0, "total number of nodes on this host; additional nodes run in network namespaces (default 1, or the current number)")
	s.settings = cluster.BindSettings(cmd.Flags(), c)
}

func (s *startFlags) options(cmd *cobra.Command) (cluster.UpOptions, error) {
	o := cluster.UpOptions{Args: componentArgs, Progress: cmd.OutOrStdout()}
	err := fromEnvironment(cmd, "nodes")
	if err != nil {
		return o, err
	}
	if o.Nodes = s.nodes; cmd.Flags().Changed("nodes") && s.nodes < 1 {
		return o, fmt.Errorf("--nodes %d: must be 1 or more", s.nodes)
	}
	if o.Settings, err = s.settings(); err != nil {
		return o, err
	}
	if o.File, err = readClusterFile(cmd); err != nil {
		return o, err
	}
	if o.Settings, err = withRegistriesFile(cmd, o.Settings, o.File); err != nil {
		return o, err
	}
	if err := s.followFile(cmd, o.File); err != nil {
		return o, err
	}
	if err := s.resolve(cmd); err != nil {
		return o, err
	}
	o.Name, o.Dir = s.name, s.dir
	if o.Executable, err = os.Executable(); err != nil {
		return o, fmt.Errorf("find the skiff binary: %w", err)
	}
	return o, nil
}

// followFile takes the cluster's name from its file, and rejects flags that contradict the file.
func (s *startFlags) followFile(cmd *cobra.Command, f *clusterfile.File) error {
	if f == nil {
		return nil
	}
	if cmd.Flags().Changed("nodes") && f.Has("nodes") {
		return f.Errorf("nodes", "--nodes is also set; remove one of them")
	}
	if f.Name == "" {
		return nil
	}
	if err := s.fromEnvironment(cmd); err != nil {
		return err
	}
	if cmd.Flags().Changed("name") && s.name != f.Name {
		return f.Errorf("name", "is %s, but --name is %s; remove one of them", f.Name, s.name)
	}
	s.name = f.Name
	if c, err := cluster.Load(s.dir); s.dir != "" && err == nil && c.Name != f.Name {
		return f.Errorf("name", "--data-dir %s belongs to cluster %q, not %q", s.dir, c.Name, f.Name)
	}
	return nil
}

func upCommand() *cobra.Command {
	var start startFlags
	var detach, merge bool
	cmd := &cobra.Command{
		Use: "up", Short: "Create, start or change a local cluster", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := start.options(cmd)
			if err != nil {
				return err
			}
			if err := fromEnvironment(cmd, "merge-kubeconfig"); err != nil {
				return err
			}
			if o.File != nil && o.File.Has("join") {
				return o.File.Errorf("join", "does not apply to skiff up; use skiff server or skiff agent")
			}
			ctx, out := cmd.Context(), cmd.OutOrStdout()
			r, err := cluster.Up(ctx, o)
			if err != nil {
				return err
			}
			if err := r.FollowFile(ctx); err != nil {
				return err
			}
			fmt.Fprintf(out, "cluster %q is up\n  %s\n  kubectl create deployment hello --image=skiff.local/hello:v1 --replicas=3\n  kubectl get pods -o wide\n",
				o.Name, grantAccess(cmd, o.Dir, merge))
			if detach {
				fmt.Fprintf(out, "it is running in the background; stop it with: skiff down --data-dir %s\n", o.Dir)
				return nil
			}
			fmt.Fprintln(out, "Ctrl-C stops it and keeps its data")
			if err := r.Supervise(ctx); err != nil {
				return err
			}
			return cluster.Down(context.WithoutCancel(ctx), cluster.DownOptions{Dir: o.Dir, Progress: out})
		},
	}
	start.bind(cmd, cluster.UpCommand)
	cmd.Flags().BoolVar(&merge, "merge-kubeconfig", true, "under sudo, add the cluster to your kubeconfig and make it the current context")
	cmd.Flags().BoolVar(&detach, "detach", false, "run in the background; return when all nodes are Ready and cluster DNS answers")
	return cmd
}
