package syncloop_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	tool "github.com/skiff-k8s/skiff/host/iptables"
	"github.com/skiff-k8s/skiff/host/nft"
	"github.com/skiff-k8s/skiff/proxy"
	"github.com/skiff-k8s/skiff/proxy/internal/syncloop"
	"github.com/skiff-k8s/skiff/proxy/iptables"
	"github.com/skiff-k8s/skiff/proxy/nftables"
)

type backend interface {
	proxy.Backend
	Watch(ctx context.Context, refresh func()) error
}

type mode struct {
	create func() (backend, error)
	list   string   // prints the rules
	mark   string   // how they show masquerade bit 0
	damage []string // the first is a firewall reload
}

func modes() map[string]mode {
	cidrs, log := []netip.Prefix{netip.MustParsePrefix("10.96.0.0/16")}, slog.New(slog.DiscardHandler)
	out := map[string]mode{"nftables": {
		func() (backend, error) {
			return nftables.New(nftables.Config{Table: "t", ServiceCIDRs: cidrs, MasqueradeBitSet: true, Logger: log})
		},
		"nft list ruleset | tr -s ' ,\t' '\n' | sort", "0x00000001",
		[]string{"nft flush ruleset", "nft flush chain t translate", "nft 'delete element t services { 10.96.0.1 . tcp . 80 }'"},
	}}
	for _, v := range []tool.Variant{tool.NFT, tool.Legacy} {
		command := "iptables-" + string(v)
		nat := command + " -w -t nat "
		out[command] = mode{
			func() (backend, error) {
				return iptables.New(iptables.Config{ServiceCIDRs: cidrs, MasqueradeBit: new(uint8), Variant: &v, Logger: log})
			},
			command + "-save | grep KUBE | sort", "0x1/0x1",
			[]string{nat + "-F; " + nat + "-X", nat + "-D KUBE-SERVICES 1", nat + "-D PREROUTING 1", command + " -w -F KUBE-FORWARD"},
		}
	}
	return out
}

// isolate moves the test's thread, which ends with it, into a new network namespace.
func isolate(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root for network namespaces; run by make test")
	}
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
}

func shell(t *testing.T, script string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

func service(i byte, endpoint string) []proxy.Port {
	return []proxy.Port{{Name: fmt.Sprintf("default/s%d:", i), Protocol: 6, Port: 80, NodePort: 30000 + uint16(i), ClusterIP: netip.AddrFrom4([4]byte{10, 96, 0, i}),
		Endpoints: true, Cluster: []netip.AddrPort{netip.MustParseAddrPort(endpoint)}}}
}

func TestModesOnTheKernel(t *testing.T) {
	for name, m := range modes() {
		t.Run(name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			isolate(t)
			b, err := m.create()
			must(err)
			// check runs one round of Watch.
			check := func() (refreshed bool) {
				ctx, cancel := context.WithCancel(t.Context())
				cancel()
				must(b.Watch(ctx, func() { refreshed = true }))
				return refreshed
			}

			// An endpoint of the wrong family fails iptables-restore and panics the nftables encoder.
			all := syncloop.Services{"a": service(1, "10.244.0.1:80"), "bad": service(2, "[fd00::1]:80"), "c": service(3, "10.244.0.3:80")}
			var rejected proxy.RejectedError
			if err := b.Apply(all); !errors.As(err, &rejected) || len(rejected) != 1 || rejected["bad"] == nil {
				t.Fatalf("got %v, want only the bad Service rejected", err)
			}
			must(b.Apply(syncloop.Services{"a": service(1, "10.244.0.4:80")}))
			want := shell(t, m.list)
			for text, present := range map[string]bool{"10.244.0.4": true, "10.244.0.3": true, "10.96.0.2": false, m.mark: true} {
				if strings.Contains(want, text) != present {
					t.Fatalf("%s present: want %t in\n%s", text, present, want)
				}
			}

			for _, damage := range m.damage {
				if shell(t, "nft 'add table other; delete table other'"); check() {
					t.Fatal("intact rules were reported as missing")
				}
				if shell(t, damage); !check() {
					t.Fatalf("%s went unnoticed", damage)
				}
				must(b.Apply(nil))
				if got := shell(t, m.list); got != want {
					t.Fatalf("after %s:\n%s\nwant:\n%s", damage, got, want)
				}
			}

			// A new process that has not reached the API server.
			b, err = m.create()
			must(err)
			check()
			shell(t, m.damage[0])
			check()
			if got := shell(t, m.list); got != want {
				t.Fatalf("inherited rules:\n%s\nwant:\n%s", got, want)
			}
		})
	}
}

// TestInheritedAffinityRules is separate because nft 1.0 cannot list these rules.
func TestInheritedAffinityRules(t *testing.T) {
	isolate(t)
	b, err := modes()["nftables"].create()
	if err != nil {
		t.Fatal(err)
	}
	ports := service(1, "10.244.0.1:80")
	ports[0].Affinity = time.Hour
	if err := b.Apply(syncloop.Services{"a": ports}); err != nil {
		t.Fatal(err)
	}
	snapshot, err := nft.NewTable(nft.IPv4, "t").Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	shell(t, "nft flush ruleset")
	for _, want := range []bool{true, false} {
		if restored, err := snapshot.Repair(); restored != want || err != nil {
			t.Fatalf("restored %t, %v; want %t", restored, err, want)
		}
	}
}
