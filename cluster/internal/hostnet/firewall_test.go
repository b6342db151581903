package hostnet

import (
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

func TestFirewall(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root for network namespaces; run by make test")
	}
	n := &config.NodeConfig{Bridge: "sk1234", Server: "https://127.0.0.1:6443", KubeletPort: 10250,
		PodCIDRs: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/48")}}
	for _, command := range []string{"iptables-nft", "ip6tables-nft", "iptables-legacy"} {
		t.Run(command, func(t *testing.T) {
			runtime.LockOSThread() // the thread and its namespace end with the test
			if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
				t.Fatal(err)
			}
			run := func(args string) string {
				t.Helper()
				out, err := exec.Command(command, strings.Fields("-w "+args)...).Output()
				if err != nil {
					t.Fatalf("%s: %v", args, err)
				}
				return string(out)
			}
			f := NewFirewall(n)
			open := func(want bool) {
				t.Helper()
				if added, err := f.Open(); added != want || err != nil {
					t.Fatalf("added %t, %v; want %t", added, err, want)
				}
			}
			open(false)
			run("-P FORWARD DROP")
			run("-P INPUT DROP")
			run("-A INPUT -i lo -j ACCEPT")
			before := run("-S")
			open(true)
			open(false)
			opened := run("-S")
			run("-D FORWARD 2")
			open(true)
			if got := run("-S"); got != opened || !strings.HasPrefix(got, before) || !strings.Contains(got, "--dport 53") {
				t.Errorf("rules:\n%s\nwant, after the host's own:\n%s", got, opened)
			}
			if err := NewFirewall(n).Close(); err != nil || run("-S") != before {
				t.Errorf("Close: %v; left:\n%s", err, run("-S"))
			}
		})
	}
}
