package cli

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/cmd/internal/kubeconfig"
)

func kubeconfigCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{Use: "kubeconfig", Short: "Print a cluster's kubeconfig, or merge it into yours", Args: cobra.NoArgs}
	t.flags(cmd)
	merge := cmd.Flags().Bool("merge", false, "add the cluster to your kubeconfig and make it the current context")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := t.resolve(cmd); err != nil {
			return err
		}
		if *merge {
			return mergeKubeconfig(t.dir, cmd.OutOrStdout())
		}
		text, err := adminKubeconfig(t.dir)
		if err == nil {
			_, err = cmd.OutOrStdout().Write(text)
		}
		return err
	}
	return cmd
}

func adminKubeconfig(dir string) ([]byte, error) {
	if _, err := cluster.Open(dir); err != nil {
		return nil, err
	}
	return os.ReadFile(cluster.Paths{Dir: dir}.Kubeconfig())
}

func mergeKubeconfig(dir string, out io.Writer) error {
	admin, err := adminKubeconfig(dir)
	if err != nil {
		return err
	}
	user, err := kubeconfig.Invoker()
	if err != nil {
		return err
	}
	path, context, err := user.Merge(admin)
	if err == nil {
		_, err = fmt.Fprintf(out, "the current context in %s is now %q\n", path, context)
	}
	return err
}

// grantAccess lets the user who ran sudo use a cluster. It returns the line that selects the
// cluster in a shell.
func grantAccess(cmd *cobra.Command, dir string, merge bool) string {
	export := "export KUBECONFIG=" + cluster.Paths{Dir: dir}.Kubeconfig()
	if !merge || !kubeconfig.UnderSudo() {
		return export
	}
	if err := mergeKubeconfig(dir, cmd.OutOrStdout()); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %v; sudo skiff kubeconfig prints the cluster's kubeconfig\n", err)
		return export
	}
	return "# in a root shell only: " + export
}

// forgetKubeconfig removes a deleted cluster from the user's kubeconfig.
func forgetKubeconfig(admin []byte, warnings io.Writer) {
	user, err := kubeconfig.Invoker()
	if err == nil {
		err = user.Remove(admin)
	}
	if err != nil && kubeconfig.UnderSudo() { // otherwise skiff up added nothing
		fmt.Fprintln(warnings, "warning:", err)
	}
}
