package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/cluster/clusterfile"
)

func bindClusterFile(cmd *cobra.Command) {
	cmd.Flags().StringP("file", "f", "", "cluster `file` or kind config to read settings from, or - for standard input")
	cmd.Flags().String(registriesFlag, "", "k3s registries.yaml `file` that replaces the registry settings")
}

const registriesFlag = "private-registry"

// withRegistriesFile adds the settings of --private-registry. Flags and variables take precedence.
func withRegistriesFile(cmd *cobra.Command, given cluster.Settings, file *clusterfile.File) (cluster.Settings, error) {
	err := fromEnvironment(cmd, registriesFlag)
	if err != nil || !cmd.Flags().Changed(registriesFlag) {
		return given, err
	}
	if file != nil && file.Has("registries") {
		return nil, file.Errorf("registries", "--%s is also set; remove one of them", registriesFlag)
	}
	in, err := os.Open(cmd.Flags().Lookup(registriesFlag).Value.String())
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", registriesFlag, err)
	}
	defer in.Close()
	registries, err := clusterfile.ReadRegistries(in.Name(), in)
	if err != nil {
		return nil, err
	}
	settings, err := registries.Settings()
	if err != nil {
		return nil, err
	}
	return given.Over(settings)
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
