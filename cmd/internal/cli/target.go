package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
)

// target is how a command names a cluster.
type target struct{ name, dir string }

func (t *target) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&t.name, "name", "default", "name of the cluster")
	cmd.Flags().StringVar(&t.dir, "data-dir", "", "data directory of the cluster (default /var/lib/skiff/NAME)")
}

// resolve makes the directory absolute; a directory alone also gives the name.
func (t *target) resolve(cmd *cobra.Command) error {
	if err := t.fromEnvironment(cmd); err != nil {
		return err
	}
	// Only an explicit name is searched for: clusters created with --data-dir alone are all named
	// default, and a bare "skiff down --purge" must not delete one of them.
	if t.dir == "" && (cmd.Flags().Changed("name") || t.name != "default") {
		var err error
		t.dir, err = cluster.Find(t.name)
		return err
	}
	if t.dir == "" {
		t.dir = cluster.DefaultDir(t.name)
		return nil
	}
	dir, err := filepath.Abs(t.dir)
	if err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}
	t.dir = dir
	if !cmd.Flags().Changed("name") {
		if c, err := cluster.Load(dir); err == nil {
			t.name = c.Name
		}
	}
	return nil
}

// fromEnvironment reads SKIFF_NAME and SKIFF_DATA_DIR, unless a flag selects the cluster: a
// variable must never redirect "skiff down --name other --purge".
func (t *target) fromEnvironment(cmd *cobra.Command) error {
	if cmd.Flags().Changed("name") || cmd.Flags().Changed("data-dir") {
		return nil
	}
	return fromEnvironment(cmd, "name", "data-dir")
}

// fromEnvironment sets flags that were not given from their SKIFF_* variables.
func fromEnvironment(cmd *cobra.Command, flags ...string) error {
	for _, flag := range flags {
		variable := "SKIFF_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
		if value := os.Getenv(variable); value != "" && !cmd.Flags().Changed(flag) {
			if err := cmd.Flags().Set(flag, value); err != nil {
				return fmt.Errorf("%s: %w", variable, err)
			}
		}
	}
	return nil
}
