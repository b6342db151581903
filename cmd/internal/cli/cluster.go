package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
)

func downCommand() *cobra.Command {
	var t target
	var purge bool
	cmd := &cobra.Command{
		Use: "down", Short: "Stop a cluster; keep its data unless --purge is set", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := t.resolve(cmd); err != nil {
				return err
			}
			admin, _ := adminKubeconfig(t.dir) // an agent has none
			err := cluster.Down(cmd.Context(), cluster.DownOptions{Dir: t.dir, Purge: purge, Progress: cmd.OutOrStdout()})
			if err == nil && purge && admin != nil {
				forgetKubeconfig(admin, cmd.ErrOrStderr())
			}
			return err
		},
	}
	t.flags(cmd)
	cmd.Flags().BoolVar(&purge, "purge", false, "also delete the cluster's data")
	return cmd
}

func checkCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "check", Short: "Check host requirements and suggest fixes", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := t.resolve(cmd); err != nil {
				return err
			}
			lacking := 0
			for _, r := range cluster.CheckHost(t.dir) {
				if r.Problem == nil {
					fmt.Fprintf(cmd.OutOrStdout(), "ok       %s\n", r.Name)
					continue
				}
				lacking++
				fmt.Fprintf(cmd.OutOrStdout(), "MISSING  %s: %v\n         fix: %s\n", r.Name, r.Problem, r.Mend)
			}
			if lacking > 0 {
				return errSaid
			}
			return nil
		},
	}
	t.flags(cmd)
	return cmd
}

// roleCommand runs one of a cluster's processes.
func roleCommand(role cluster.Role, short string, run func(context.Context, string) error) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use: string(role), Short: short, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), dir) },
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "the cluster's data directory, created by skiff up")
	cobra.CheckErr(cmd.MarkFlagRequired("data-dir"))
	return cmd
}

func controlPlaneCommand() *cobra.Command {
	return roleCommand(cluster.ControlPlane, "Run the control plane process (started by skiff up)", componentArgs.RunControlPlane)
}
