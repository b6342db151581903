package admin

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/pki"
	"github.com/skiff-k8s/skiff/cluster/process"
	"github.com/skiff-k8s/skiff/store/etcd"
)

// Names of the certificates of etcd's members, as kubeadm's.
const (
	etcdCAName     = "etcd/ca"
	etcdServerName = "etcd/server"
	etcdPeerName   = "etcd/peer"
	etcdClientName = "apiserver-etcd-client"
)

// Quorum is how the members of etcd reach each other; nil: there is one.
func Quorum(c *config.Config, p config.Paths) *etcd.Quorum {
	if !c.SeveralMembers() {
		return nil
	}
	d := pki.Dir{Path: p.PKI()}
	q := &etcd.Quorum{
		Peer: netip.AddrPortFrom(c.NodeIPs[0], config.EtcdPeerPort), Client: netip.AddrPortFrom(c.NodeIPs[0], config.EtcdClientPort),
		Token: c.ID,
	}
	q.CAFile, _ = d.Files(etcdCAName)
	q.ServerCert, q.ServerKey = d.Files(etcdServerName)
	q.PeerCert, q.PeerKey = d.Files(etcdPeerName)
	q.ClientCert, q.ClientKey = d.Files(etcdClientName)
	if c.Joined != nil {
		q.Join = c.Joined.EtcdMembers
	}
	return q
}

// ensureEtcdCertificates makes or renews them.
func ensureEtcdCertificates(c *config.Config, d pki.Dir, k *Credentials) error {
	if !c.SeveralMembers() {
		return nil
	}
	var err error
	if k.EtcdCA, err = d.Authority(etcdCAName, "etcd-ca"); err != nil {
		return err
	}
	// A member shows the same kind of certificate to whom it connects and who connects to it.
	member := pki.Leaf{
		CommonName: c.NodeName, Server: true, Client: true, DNSNames: []string{c.NodeName, "localhost"},
		IPs: append([]netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}, c.NodeIPs...),
	}
	for name, leaf := range map[string]pki.Leaf{
		etcdServerName: member, etcdPeerName: member,
		etcdClientName: {CommonName: "kube-apiserver-etcd-client", Client: true},
	} {
		if _, err := d.Leaf(k.EtcdCA, name, leaf); err != nil {
			return err
		}
	}
	return nil
}

// EtcdAdmin speaks to etcd of the control plane on this host.
func EtcdAdmin(c *config.Config, p config.Paths) (*etcd.Admin, error) {
	if c.Etcd != nil {
		return nil, errors.New("this cluster uses an external etcd (--etcd-servers): use etcdctl and etcdutl for it")
	}
	pid, err := process.Running(p.Lock(config.ControlPlane))
	if err != nil {
		return nil, err
	}
	if pid == 0 {
		return nil, fmt.Errorf("the control plane in %s is not running: start it (skiff server, skiff up), or run this on another control plane", p.Dir)
	}
	return etcd.Dial(etcd.Access{}, "unix://"+p.EtcdSocket())
}

// Member is one of etcd's, and how it is.
type Member struct {
	etcd.MemberInfo
	etcd.Status
	// Leader tells that it leads; Problem why it does not answer.
	Leader  bool
	Problem error
}

// EtcdMembers lists etcd's members and asks each how it is.
func EtcdMembers(ctx context.Context, c *config.Config, p config.Paths) ([]Member, error) {
	admin, err := EtcdAdmin(c, p)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	list, err := admin.KnownMembers(ctx)
	if err != nil {
		return nil, err
	}
	var out []Member
	for _, info := range list {
		m := Member{MemberInfo: info}
		m.Status, m.Problem = memberStatus(ctx, c, p, admin, info)
		m.Leader = m.Problem == nil && m.Status.Leader == info.ID
		out = append(out, m)
	}
	return out, nil
}

func memberStatus(ctx context.Context, c *config.Config, p config.Paths, own *etcd.Admin, m etcd.MemberInfo) (etcd.Status, error) {
	if m.Name == c.NodeName {
		return own.Status(ctx, "unix://"+p.EtcdSocket())
	}
	q := Quorum(c, p)
	if q == nil || len(m.ClientURLs) == 0 {
		return etcd.Status{}, errors.New("it has never started")
	}
	admin, err := etcd.Dial(q.Access(), m.ClientURLs...)
	if err != nil {
		return etcd.Status{}, err
	}
	defer admin.Close()
	return admin.Status(ctx, m.ClientURLs[0])
}

// RemoveEtcdMember takes a member away by its name or id.
func RemoveEtcdMember(ctx context.Context, c *config.Config, p config.Paths, which string) (etcd.MemberInfo, error) {
	admin, err := EtcdAdmin(c, p)
	if err != nil {
		return etcd.MemberInfo{}, err
	}
	defer admin.Close()
	list, err := admin.Members(ctx)
	if err != nil {
		return etcd.MemberInfo{}, err
	}
	for _, m := range list {
		if m.Name != which && strconv.FormatUint(m.ID, 16) != which {
			continue
		}
		if len(list) == 1 {
			return m, fmt.Errorf("%s is the only member of etcd: without it there is no cluster (skiff down --purge deletes the cluster)", which)
		}
		return m, admin.Remove(ctx, m.ID)
	}
	return etcd.MemberInfo{}, fmt.Errorf("etcd has no member %q; skiff etcd member ls shows names and ids", which)
}

// DefragmentEtcd defragments this control plane's member and returns its size before and after.
func DefragmentEtcd(ctx context.Context, c *config.Config, p config.Paths) (before, after int64, err error) {
	admin, err := EtcdAdmin(c, p)
	if err != nil {
		return 0, 0, err
	}
	defer admin.Close()
	url := "unix://" + p.EtcdSocket()
	old, err := admin.Status(ctx, url)
	if err != nil {
		return 0, 0, err
	}
	if err := admin.Defragment(ctx, url); err != nil {
		return 0, 0, err
	}
	now, err := admin.Status(ctx, url)
	return old.DBSize, now.DBSize, err
}

// RemovedMember explains why a control plane that was removed does not start.
func RemovedMember(p config.Paths) error {
	if !etcd.Removed(p.Etcd()) {
		return nil
	}
	return fmt.Errorf("this control plane was removed from the cluster (skiff etcd member rm); to add it again, run with the IP address of another one: skiff etcd member rejoin ADDRESS --data-dir %[1]s; to delete its data, run: skiff down --purge --data-dir %[1]s", shellWord(p.Dir))
}
