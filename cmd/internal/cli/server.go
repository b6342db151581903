package cli

import (
	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
)

func serverCommand() *cobra.Command {
	var start startFlags
	cmd := &cobra.Command{
		Use: "server", Short: "Run a control plane that other machines can join", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := start.options(cmd)
			if err != nil {
				return err
			}
			return cluster.RunServer(cmd.Context(), o)
		},
	}
	start.bind(cmd, cluster.ServerCommand)
	return cmd
}
