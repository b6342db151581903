package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster/clusterfile"
)

func bindClusterFile(cmd *cobra.Command) {
	cmd.Flags().StringP("file", "f", "", "cluster `file` to read settings from, or - for standard input")
}

// readClusterFile returns nil if the command was given no file.
func readClusterFile(cmd *cobra.Command) (*clusterfile.File, error) {
	flag := cmd.Flags().Lookup("file")
	switch path := flag.Value.String(); {
	case !flag.Changed:
		return nil, nil
	case path == "":
		return nil, errors.New("--file: want the path of a cluster file, or - for standard input")
	case path == "-":
		return clusterfile.Read("<stdin>", cmd.InOrStdin())
	default:
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("--file: %w", err)
		}
		defer f.Close()
		return clusterfile.Read(path, f)
	}
}
