package cli

import (
	"errors"
	"fmt"
	"net/netip"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
)

func etcdStatusCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "status", Short: "Show the health, size and quota of each etcd member", Args: cobra.NoArgs,
		Long:    "Show the health, database size and quota of each etcd member. The exit code is 1 if a member is unreachable, has no leader or has an alarm.",
		Example: "  skiff etcd status",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, p, err := ofCluster(cmd, &t)
			if err != nil {
				return err
			}
			members, err := cluster.EtcdMembers(cmd.Context(), c, p)
			if err != nil {
				return err
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 8, 2, ' ', 0)
			fmt.Fprintln(w, "NAME\tSTATUS\tREVISION\tDB SIZE\tIN USE\tQUOTA")
			for _, m := range members {
				if m.Problem != nil || len(m.Errors) > 0 {
					err = errors.New("not all etcd members are healthy")
				}
				if m.Problem != nil {
					fmt.Fprintf(w, "%s\t%s\t-\t-\t-\t-\n", m.Name, memberState(m))
					continue
				}
				fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s\n", m.Name, memberState(m), m.Revision, mebibytes(m.DBSize), mebibytes(m.DBSizeInUse), mebibytes(m.Quota))
			}
			return errors.Join(w.Flush(), err)
		},
	}
	t.flags(cmd)
	return cmd
}

func mebibytes(n int64) string { return fmt.Sprintf("%.1fMi", float64(n)/(1<<20)) }

func etcdDefragCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "defrag", Short: "Shrink the etcd database of this control plane", Args: cobra.NoArgs,
		Long:    "Return the unused space in this control plane's etcd database to the file system. Its requests wait meanwhile, so run this on one control plane at a time. skiff also defragments automatically.",
		Example: "  skiff etcd defrag",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, p, err := ofCluster(cmd, &t)
			if err != nil {
				return err
			}
			before, after, err := cluster.DefragmentEtcd(cmd.Context(), c, p)
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "defragmented member %s from %s to %s\n", c.NodeName, mebibytes(before), mebibytes(after))
			}
			return err
		},
	}
	t.flags(cmd)
	return cmd
}

func memberRejoinCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "rejoin ADDRESS", Short: "Replace this control plane's lost or damaged etcd data from the other members", Args: cobra.ExactArgs(1),
		Long:    "Remove this stopped control plane's etcd member and move its data aside, so that it joins as a new member at its next start. ADDRESS is the IP address of a healthy control plane. The node, its pods and its volumes are kept.",
		Example: "  skiff etcd member rejoin 192.0.2.12",
		RunE: func(cmd *cobra.Command, args []string) error {
			peer, err := netip.ParseAddr(args[0])
			if err != nil {
				return fmt.Errorf("%q is not an IP address; specify the node IP of a healthy control plane", args[0])
			}
			c, p, err := ofCluster(cmd, &t)
			if err != nil {
				return err
			}
			aside, err := cluster.RejoinEtcd(cmd.Context(), c, p, peer)
			if err != nil {
				return err
			}
			reportAside(cmd, aside)
			fmt.Fprintln(cmd.OutOrStdout(), "start skiff server again to copy the data from the other members")
			return nil
		},
	}
	t.flags(cmd)
	return cmd
}

func reportAside(cmd *cobra.Command, aside string) {
	if aside != "" {
		fmt.Fprintf(cmd.OutOrStdout(), "the former state is in %s\n", aside)
	}
}
