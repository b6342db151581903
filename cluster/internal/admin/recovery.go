package admin

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/process"
	"github.com/skiff-k8s/skiff/store/etcd"
)

// WithRecovery adds the recovery commands to an *etcd.DataError. Other errors are unchanged.
func WithRecovery(err error) error {
	problem, ok := errors.AsType[*etcd.DataError](err)
	if !ok {
		return err
	}
	p := config.Paths{Dir: filepath.Dir(problem.Dir)}
	target := "--etcd-data-dir " + shellWord(problem.Dir)
	discard := "to start empty, delete that directory and " + EtcdDir(problem.Dir).StateFile
	c, loadErr := config.Load(p.Dir)
	inCluster := loadErr == nil && p.Etcd() == problem.Dir
	if inCluster {
		target = "--data-dir " + shellWord(p.Dir)
		discard = "to delete the cluster and its volumes, run: skiff down --purge " + target
	}
	restore := "to recover from a backup, run: skiff etcd snapshot restore FILE " + target
	if problem.Database != "" {
		restore = "to recover from the intact database, run: skiff etcd snapshot restore --skip-hash-check " + shellWord(problem.Database) + " " + target
	}
	switch {
	case inCluster && c.SeveralMembers() && problem.Members != 1:
		return fmt.Errorf("%w; if the other control planes have a quorum, run with the IP address of one: skiff etcd member rejoin ADDRESS %s; otherwise stop them and, %s", err, target, restore)
	case problem.Database != "":
		return fmt.Errorf("%w; %s", err, restore)
	}
	return fmt.Errorf("%w; %s; %s", err, restore, discard)
}

// shellWord quotes a path for a command that the user will paste.
func shellWord(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool {
		return !unicode.In(r, unicode.Letter, unicode.Digit) && !strings.ContainsRune("/._-", r)
	}) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// RejoinEtcd removes this control plane's member through the control plane at peer, and moves its
// data aside, so that it joins as a new member at its next start. It returns where the data went.
// It can be repeated after an interruption.
func RejoinEtcd(ctx context.Context, c *config.Config, p config.Paths, peer netip.Addr) (aside string, err error) {
	q := Quorum(c, p)
	if q == nil {
		return "", errors.New("this cluster has no other etcd members to rejoin; use skiff etcd snapshot restore")
	}
	if pid, err := process.Running(p.Lock(config.ControlPlane)); err != nil {
		return "", err
	} else if pid != 0 {
		return "", fmt.Errorf("the control plane in %s is running (pid %d): stop it first", p.Dir, pid)
	}
	if _, err := EnsureCredentials(p.Dir, c); err != nil {
		return "", err
	}
	url := "https://" + netip.AddrPortFrom(peer, q.Client.Port()).String()
	admin, err := etcd.Dial(q.Access(), url)
	if err != nil {
		return "", err
	}
	defer admin.Close()
	members, err := admin.Members(ctx)
	if err != nil {
		return "", err
	}
	joined := &config.JoinedFrom{}
	for _, m := range members {
		if m.Name != c.NodeName && !slices.Contains(m.PeerURLs, "https://"+q.Peer.String()) {
			joined.EtcdMembers = append(joined.EtcdMembers, m.ClientURLs...)
		} else if slices.Contains(m.ClientURLs, url) {
			return "", fmt.Errorf("%s is the address of member %s itself; specify another control plane", peer, m.Name)
		} else if err := admin.Remove(ctx, m.ID); err != nil {
			return "", err
		}
	}
	if len(joined.EtcdMembers) == 0 {
		return "", fmt.Errorf("etcd at %s reports no other members", peer)
	}
	c.Joined = joined
	if err := c.Save(p.Dir); err != nil {
		return "", err
	}
	return EtcdDir(p.Etcd()).Reset()
}
