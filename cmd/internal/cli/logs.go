package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/internal/logfile"
)

func logsCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{Use: "logs [control-plane|node|NODE]", Short: "Print the logs of skiff's own processes", Args: cobra.MaximumNArgs(1)}
	t.flags(cmd)
	follow := cmd.Flags().BoolP("follow", "f", false, "keep printing new lines")
	tail := cmd.Flags().Int("tail", -1, "number of recent lines to print from each log; -1 prints all")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *tail < -1 {
			return fmt.Errorf("--tail %d: must be -1 or more", *tail)
		}
		if err := t.resolve(cmd); err != nil {
			return err
		}
		s, err := cluster.Summarize(t.dir)
		if err != nil {
			return err
		}
		logs, err := selectLogs(s, strings.Join(args, ""))
		if err != nil {
			return err
		}
		return logfile.Print(cmd.Context(), cmd.OutOrStdout(), logs, *tail, *follow)
	}
	return cmd
}

// selectLogs returns the logs of a role or a node, or all logs if which is empty.
func selectLogs(s cluster.Summary, which string) (logs []logfile.Source, _ error) {
	if s.Agent {
		return nil, errors.New("an agent logs to standard error; under systemd, use journalctl")
	}
	var names []string
	for _, p := range s.Processes {
		name := string(p.Role)
		if p.Role == cluster.Node {
			name = p.Node
		}
		names = append(names, name)
		if which == "" || which == name || which == string(p.Role) {
			logs = append(logs, logfile.Source{Path: p.Log, Prefix: "[" + name + "] "})
		}
	}
	switch len(logs) {
	case 0:
		return nil, fmt.Errorf("no log %q (available: %s); for a pod, use kubectl logs", which, strings.Join(names, ", "))
	case 1:
		logs[0].Prefix = ""
	}
	return logs, nil
}
