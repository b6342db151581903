package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
)

// outputFormat is the value of --output.
type outputFormat string

func bindOutputFormat(cmd *cobra.Command) *outputFormat {
	format := outputFormat("text")
	cmd.Flags().VarP(&format, "output", "o", "output format")
	return &format
}

func (f *outputFormat) String() string { return string(*f) }
func (f *outputFormat) Type() string   { return "text|json" }

func (f *outputFormat) Set(s string) error {
	if s != "text" && s != "json" {
		return errors.New("want text or json")
	}
	*f = outputFormat(s)
	return nil
}

// render writes v as JSON, or as the tab-separated text that table writes.
func render[T any](out io.Writer, format outputFormat, v T, table func(io.Writer, T)) error {
	if format == "json" {
		e := json.NewEncoder(out)
		e.SetIndent("", "  ")
		return e.Encode(v)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	table(w, v)
	return w.Flush()
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Aliases: []string{"list"}, Short: "List the clusters on this host", Args: cobra.NoArgs}
	format := bindOutputFormat(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		all, err := cluster.List()
		if err != nil {
			return err
		}
		if err := render(cmd.OutOrStdout(), *format, all, clusterTable); err != nil {
			return err
		}
		for _, s := range all {
			if s.State != cluster.StateUnknown {
				continue
			}
			if os.Geteuid() != 0 {
				return errors.New(s.Problems[0] + needsRoot)
			}
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", s.Problems[0])
		}
		return nil
	}
	return cmd
}

func clusterTable(w io.Writer, all []cluster.Summary) {
	fmt.Fprintln(w, "NAME\tSTATE\tLOCAL-NODES\tSERVER\tDATA-DIR")
	for _, s := range all {
		nodes := 0
		for _, p := range s.Processes {
			if p.Role == cluster.Node {
				nodes++
			}
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", cmp.Or(s.Name, "-"), s.State, numberOrDash(nodes), cmp.Or(s.Server, "-"), s.DataDir)
	}
}

func numberOrDash(n int) string {
	if n == 0 {
		return "-"
	}
	return strconv.Itoa(n)
}

func statusCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{Use: "status", Short: "Show the health of a cluster or agent", Args: cobra.NoArgs}
	t.flags(cmd)
	format := bindOutputFormat(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := t.resolve(cmd); err != nil {
			return err
		}
		s, err := cluster.Status(cmd.Context(), t.dir)
		if err != nil {
			return err
		}
		if err := render(cmd.OutOrStdout(), *format, s, statusTable); err != nil || s.State == cluster.StateRunning {
			return err
		}
		return errSaid
	}
	return cmd
}

func statusTable(w io.Writer, s cluster.Summary) {
	fmt.Fprintf(w, "Name:\t%s\nState:\t%s\nServer:\t%s\nData directory:\t%s\n", s.Name, s.State, s.Server, s.DataDir)
	if len(s.Nodes) > 0 {
		ready := 0
		for _, n := range s.Nodes {
			if n.Ready {
				ready++
			}
		}
		fmt.Fprintf(w, "Nodes:\t%d of %d Ready\n", ready, len(s.Nodes))
	}
	for _, problem := range s.Problems {
		fmt.Fprintf(w, "Problem:\t%s\n", problem)
	}
	fmt.Fprintln(w, "\nPROCESS\tNODE\tPID\tLOG")
	for _, p := range s.Processes {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", p.Role, p.Node, numberOrDash(p.PID), cmp.Or(p.Log, "standard error"))
	}
}
