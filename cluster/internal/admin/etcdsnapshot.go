package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/process"
	"github.com/skiff-k8s/skiff/store/etcd"
	"github.com/skiff-k8s/skiff/store/etcd/snapshot"
)

// SnapshotStatus checks a snapshot, and tells what is in it.
func SnapshotStatus(file string) (snapshot.Info, error) { return snapshot.Status(file) }

// SaveSnapshot copies the cluster's state to a file while it is used.
func SaveSnapshot(ctx context.Context, c *config.Config, p config.Paths, file string) (snapshot.Info, error) {
	admin, err := EtcdAdmin(c, p)
	if err != nil {
		return snapshot.Info{}, err
	}
	defer admin.Close()
	from, err := admin.Snapshot(ctx)
	if err != nil {
		return snapshot.Info{}, err
	}
	_, err = snapshot.Save(from, file)
	if err = errors.Join(err, from.Close()); err != nil {
		return snapshot.Info{}, err
	}
	return snapshot.Status(file)
}

// DefaultBump is by how much revisions jump at a restore: more than were made since the snapshot.
const DefaultBump = 1_000_000_000

// RestoreSnapshot makes the state of a snapshot that of the cluster in a data directory, whose
// etcd has one member then. What was there is moved aside, and returned where to.
func RestoreSnapshot(c *config.Config, p config.Paths, file string, bump int64, skipHash bool) (aside string, err error) {
	if c.Etcd != nil {
		return "", errors.New("this cluster uses an external etcd (--etcd-servers): restore it with etcdutl")
	}
	pid, err := process.Running(p.Lock(config.ControlPlane))
	if err != nil {
		return "", err
	}
	if pid != 0 {
		return "", fmt.Errorf("the control plane in %s is running (pid %d): stop it first, and those on the other machines", p.Dir, pid)
	}
	r := snapshot.Restoration{Snapshot: file, Name: c.NodeName, PeerURL: etcd.AlonePeerURL, BumpRevision: bump, SkipHash: skipHash}
	if q := Quorum(c, p); q != nil {
		r.PeerURL = "https://" + q.Peer.String()
	}
	return restore(p.Etcd(), r)
}

// RestoreStandalone is RestoreSnapshot for the --etcd-data-dir of a standalone API server.
func RestoreStandalone(dir, file string, bump int64, skipHash bool) (aside string, err error) {
	name, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("get the host name: %w", err)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return "", fmt.Errorf("--etcd-data-dir: %w", err)
	}
	return restore(dir, snapshot.Restoration{Snapshot: file, Name: name, PeerURL: etcd.AlonePeerURL, BumpRevision: bump, SkipHash: skipHash})
}

func restore(dir string, r snapshot.Restoration) (aside string, err error) {
	// A new cluster ID keeps the members of the previous cluster out.
	if r.Token, err = config.RandomID(); err != nil {
		return "", err
	}
	aside, err = EtcdDir(dir).Restore(r)
	if errors.Is(err, snapshot.ErrNoHash) {
		err = fmt.Errorf("%w; if it is a member's database file, use --skip-hash-check", err)
	}
	return aside, err
}
