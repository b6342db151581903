package cluster

import (
	"context"
	"net/netip"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
)

// RejoinEtcd prepares a stopped control plane to join etcd as a new member, through the control
// plane at peer. It returns where it moved the previous data.
func RejoinEtcd(ctx context.Context, c *Config, p Paths, peer netip.Addr) (aside string, err error) {
	return admin.RejoinEtcd(ctx, c, p, peer)
}

// RestoreStandalone is RestoreSnapshot for the --etcd-data-dir of a standalone API server.
func RestoreStandalone(dir, file string, bump int64, skipHash bool) (aside string, err error) {
	return admin.RestoreStandalone(dir, file, bump, skipHash)
}

// DefragmentEtcd defragments this control plane's member and returns its size before and after.
func DefragmentEtcd(ctx context.Context, c *Config, p Paths) (before, after int64, err error) {
	return admin.DefragmentEtcd(ctx, c, p)
}
