package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
)

func etcdCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "etcd", Short: "Manage the embedded etcd"}
	member := &cobra.Command{Use: "member", Short: "Manage etcd members"}
	member.AddCommand(memberListCommand(), memberRemoveCommand(), memberRejoinCommand())
	snap := &cobra.Command{Use: "snapshot", Short: "Save, verify and restore etcd snapshots"}
	snap.AddCommand(snapshotSaveCommand(), snapshotStatusCommand(), snapshotRestoreCommand())
	cmd.AddCommand(member, snap, etcdStatusCommand(), etcdDefragCommand())
	return cmd
}

// ofCluster finds the cluster that the flags name.
func ofCluster(cmd *cobra.Command, t *target) (*cluster.Config, cluster.Paths, error) {
	if err := t.resolve(cmd); err != nil {
		return nil, cluster.Paths{}, err
	}
	c, err := cluster.Load(t.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cluster.Paths{}, fmt.Errorf("no control plane in %s; run this on one, and name it with --name or --data-dir", t.dir)
	}
	return c, cluster.Paths{Dir: t.dir}, err
}

func memberListCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "ls", Short: "List etcd members and their status", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, p, err := ofCluster(cmd, &t)
			if err != nil {
				return err
			}
			list, err := cluster.EtcdMembers(cmd.Context(), c, p)
			if err != nil {
				return err
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 8, 2, ' ', 0)
			fmt.Fprintln(w, "ID\tNAME\tSTATUS\tPEER\tDB SIZE\tRAFT INDEX")
			for _, m := range list {
				fmt.Fprintf(w, "%x\t%s\t%s\t%s\t%d\t%d\n", m.MemberInfo.ID, m.Name, memberState(m), strings.Join(m.PeerURLs, ","), m.DBSize, m.RaftIndex)
			}
			return w.Flush()
		},
	}
	t.flags(cmd)
	return cmd
}

func memberState(m cluster.Member) string {
	switch {
	case m.Name == "":
		return "never started"
	case m.Problem != nil:
		return "does not answer"
	case len(m.Errors) > 0:
		return strings.Join(m.Errors, ",")
	case m.Leader:
		return "leader"
	case m.Learner:
		return "catching up"
	}
	return "follower"
}

func memberRemoveCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "rm NAME|ID", Short: "Permanently remove an etcd member", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, p, err := ofCluster(cmd, &t)
			if err != nil {
				return err
			}
			m, err := cluster.RemoveEtcdMember(cmd.Context(), c, p, args[0])
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "member %s (%x) removed; its node stays until kubectl delete node %s\n", m.Name, m.ID, m.Name)
			return nil
		},
	}
	t.flags(cmd)
	return cmd
}

func snapshotSaveCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "save FILE", Short: "Save a snapshot of a running cluster", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, p, err := ofCluster(cmd, &t)
			if err != nil {
				return err
			}
			info, err := cluster.SaveSnapshot(cmd.Context(), c, p, args[0])
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s: revision %d, %d keys, %d bytes; it contains all Secrets: store it securely, with copies of cluster.json and %s\n", args[0], info.Revision, info.Keys, info.Size, p.PKI())
			return nil
		},
	}
	t.flags(cmd)
	return cmd
}

func snapshotStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status FILE", Short: "Verify a snapshot and show its revision and size", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			info, err := cluster.SnapshotStatus(args[0])
			if err != nil {
				return err
			}
			hash := "good"
			if !info.Checked {
				hash = "none"
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 8, 2, ' ', 0)
			fmt.Fprintln(w, "CONTENT\tREVISION\tKEYS\tSIZE\tSTORAGE VERSION\tHASH OF THE FILE")
			fmt.Fprintf(w, "%08x\t%d\t%d\t%d\t%s\t%s\n", info.Hash, info.Revision, info.Keys, info.Size, info.Version, hash)
			return w.Flush()
		},
	}
}

func snapshotRestoreCommand() *cobra.Command {
	var t target
	var bump int64
	var skip bool
	var standalone string
	cmd := &cobra.Command{
		Use: "restore FILE", Short: "Restore a stopped cluster from a snapshot, as a single etcd member", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if bump < 0 {
				return fmt.Errorf("--bump-revision=%d is negative", bump)
			}
			if cmd.Flags().Changed("etcd-data-dir") {
				if standalone == "" || cmd.Flags().Changed("data-dir") || cmd.Flags().Changed("name") {
					return errors.New("--etcd-data-dir must not be empty or combined with --data-dir or --name")
				}
				aside, err := cluster.RestoreStandalone(standalone, args[0], bump, skip)
				if err == nil {
					reportAside(cmd, aside)
					fmt.Fprintf(cmd.OutOrStdout(), "restored %s to %s\n", args[0], standalone)
				}
				return err
			}
			c, p, err := ofCluster(cmd, &t)
			if err != nil {
				return err
			}
			aside, err := cluster.RestoreSnapshot(c, p, args[0], bump, skip)
			if err != nil {
				return err
			}
			reportAside(cmd, aside)
			fmt.Fprintf(cmd.OutOrStdout(), "restored %s to the cluster in %s; start it again\n", args[0], p.Dir)
			if c.ControlPlaneEndpoint != "" {
				fmt.Fprintf(cmd.OutOrStdout(), "then, on each other control plane before you start it, run: skiff etcd member rejoin %s\n", c.NodeIPs[0])
			}
			return nil
		},
	}
	t.flags(cmd)
	cmd.Flags().StringVar(&standalone, "etcd-data-dir", "", "restore the etcd directory of a standalone skiff kube-apiserver instead of a cluster")
	cmd.Flags().Int64Var(&bump, "bump-revision", cluster.DefaultBump, "increase the revision by this amount and compact, so that clients relist (0 disables)")
	cmd.Flags().BoolVar(&skip, "skip-hash-check", false, "accept a file without a hash, such as etcd/member/snap/db of a stopped control plane")
	return cmd
}
