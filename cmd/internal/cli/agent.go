package cli

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
)

// agentDir is where a node that joined keeps its data.
const agentDir = "/var/lib/skiff/agent"

func agentCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "agent", Short: "Join a cluster as a worker node", Args: cobra.NoArgs}
	dir := cmd.Flags().String("data-dir", agentDir, "data directory of the node")
	bindClusterFile(cmd)
	readSettings := cluster.BindSettings(cmd.Flags(), cluster.AgentCommand)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := fromEnvironment(cmd, "data-dir"); err != nil {
			return err
		}
		given, err := readSettings()
		if err != nil {
			return err
		}
		file, err := readClusterFile(cmd)
		if err != nil {
			return err
		}
		if given, err = withRegistriesFile(cmd, given, file); err != nil {
			return err
		}
		o := cluster.JoinOptions{Progress: cmd.OutOrStdout(), Logger: slog.New(slog.NewTextHandler(os.Stderr, nil))}
		if o.Settings, err = cluster.AgentSettings(given, file); err != nil {
			return err
		}
		if o.Dir, err = filepath.Abs(*dir); err != nil {
			return fmt.Errorf("--data-dir: %w", err)
		}
		return componentArgs.RunAgent(cmd.Context(), o)
	}
	return cmd
}
