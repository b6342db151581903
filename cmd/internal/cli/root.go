package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cmd/internal/components"
	"github.com/skiff-k8s/skiff/version"
)

// Main runs the command line, and exits with status 1 on an error.
func Main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := root().ExecuteContext(ctx); err != nil {
		if !errors.Is(err, errSaid) {
			fmt.Fprintln(os.Stderr, "skiff:", explain(err))
		}
		os.Exit(1)
	}
}

const needsRoot = "; run this command as root (sudo)"

func explain(err error) string {
	if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
		return err.Error() + needsRoot
	}
	return err.Error()
}

// errSaid is returned when the user has been told already.
var errSaid = errors.New("said")

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:           "skiff",
		Short:         "A whole Kubernetes cluster in one small binary",
		SilenceErrors: true,
		SilenceUsage:  true,
		// Suggestions would spread an error over several lines.
		DisableSuggestions: true,
		CompletionOptions: cobra.CompletionOptions{
			HiddenDefaultCmd: true,
		},
	}
	addGroup(cmd, "Local clusters", upCommand(), downCommand(), listCommand(), statusCommand(), logsCommand(), kubeconfigCommand(),
		checkCommand(), nodeCommand(), imageCommand(), manifestsCommand())
	addGroup(cmd, "Clusters of several machines", serverCommand(), agentCommand(), tokenCommand())
	addGroup(cmd, "Maintenance", etcdCommand(), whyCommand())
	addGroup(cmd, "Standalone components", controlPlaneCommand(), components.ContainersCommand(), components.KubeAPIServerCommand(),
		components.KubeSchedulerCommand(), components.KubeControllerManagerCommand(), components.CloudControllerManagerCommand(),
		components.KubeletCommand(), components.KubeProxyCommand())
	cmd.AddCommand(versionCommand())
	// Cobra's own flag would need text/template to print the same text as the command.
	showVersion := cmd.Flags().Bool("version", false, "print the skiff and Kubernetes versions")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *showVersion {
			return versionCommand().RunE(cmd, args)
		}
		return cmd.Help()
	}
	describe(cmd)
	return cmd
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the skiff and Kubernetes versions", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "skiff %s (commit %s)\nkubernetes %s\n", version.Skiff, version.Commit, version.Kubernetes)
			return err
		},
	}
}
