package bridge

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/host/netlink"
)

func TestRepairAndRemove(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root for network namespaces; run by make test")
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	runtime.LockOSThread() // the thread and its namespace end with the test
	check(unix.Unshare(unix.CLONE_NEWNET))
	pod := filepath.Join(t.TempDir(), "netns")
	check(netlink.EnsureNamespace(pod))
	defer func() { check(netlink.RemoveNamespace(pod)) }()
	cidrs := []netip.Prefix{netip.MustParsePrefix("10.251.0.0/24"), netip.MustParsePrefix("fd00:251::/64")}
	cfg := Config{Name: "skb", StateDir: t.TempDir(), ClusterCIDRs: cidrs}
	b, err := New(cfg)
	check(err)
	check(b.SetPodCIDRs(cidrs))
	_, err = b.Attach(t.Context(), "pod", pod)
	check(err)
	b, err = New(cfg) // a restart
	check(err)
	shell := func(script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script, "sh", b.portName("pod"), pod)
		cmd.Stderr = t.Output() // ip warns about namespaces that other tests are creating
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
		return strings.ReplaceAll(string(out), " linkdown", "")
	}
	const state = `nft list table ip skb; nft list table ip6 skb; ip route; ip -6 route show fd00:251::/64
		ip -br addr show dev skb scope global | tr -s ' ' | cut -d' ' -f3-; ip link show skb | grep ether
		ip -d link show up master skb | grep -c 'hairpin on'; nsenter --net=$2 ip route
		sysctl net.ipv4.ip_forward net.ipv6.conf.all.forwarding net.ipv4.conf.skb.send_redirects`
	want := shell(state)
	for _, damage := range []string{
		"ip link del skb", "ip link set skb down", "ip addr flush dev skb", "ip route flush dev skb", "ip -6 route del fd00:251::/64",
		"ip link set $1 nomaster", "ip link set $1 down", "ip link del $1", "nft flush ruleset",
		"sysctl -w net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0",
	} {
		shell(damage)
		_, err := b.repair(true)
		check(err)
		if got := shell(state); got != want {
			t.Fatalf("after %s:\n%s\nwant:\n%s", damage, got, want)
		}
		if again, err := b.repair(true); again || err != nil {
			t.Fatalf("after %s: repaired again %t, %v", damage, again, err)
		}
	}

	shell("ip link add theirs master skb type veth; ip link add br0 type bridge; ip link set $1 nomaster")
	check(Remove(cfg))
	check(Remove(Config{Name: "br0", StateDir: t.TempDir()}))
	if links := shell("ip link"); strings.Contains(links, "skb") || !strings.Contains(links, "theirs") || !strings.Contains(links, "br0") {
		t.Errorf("Remove must delete exactly skiff's links:\n%s", links)
	}
}
