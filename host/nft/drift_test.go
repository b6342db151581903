package nft

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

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

func fillSample(b *Batch) {
	source, port := []Field{Saddr}, []Field{Proto, Dport}
	b.AddSet(Set{Name: "hosts", Key: source, Verdicts: true})
	b.AddSet(Set{Name: "ports", Key: port, Interval: true})
	b.AddSet(Set{Name: "recent", Key: source, Timeout: true})
	b.AddChains(Chain{Name: "deny", Rules: []Rule{{InSet{Key: port, Set: "ports"}, Accept{}}, {Drop{}}}},
		Chain{Name: "base", Hook: &Hook{Type: "filter", Point: "forward"}, Rules: []Rule{{VerdictMap{Key: source, Map: "hosts"}}}})
	b.AddElements("hosts", []Element{{Key: Addr(netip.MustParseAddr("10.0.0.1")), Goto: "deny"}})
	b.AddElements("ports", []Element{{Key: Key(Protocol(6), Port(80)), KeyEnd: Key(Protocol(6), Port(90))}})
}

func TestRepair(t *testing.T) {
	isolate(t)
	m := NewManaged(IPv4, "t")
	if err := m.Replace(fillSample); err != nil {
		t.Fatal(err)
	}
	snapshot, err := NewTable(IPv4, "t").Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	want := shell(t, "nft list table t")
	const dropRule = `t deny handle $(nft -a list chain t deny | sed -n 's/.*drop # handle //p')`
	for name, repair := range map[string]func() (bool, error){"managed": m.Repair, "snapshot": snapshot.Repair} {
		for _, damage := range []string{
			"nft flush ruleset",
			"nft flush table t",
			"nft delete chain t base",
			"nft delete rule " + dropRule,
			"nft replace rule " + dropRule + " accept",
			"nft insert rule t deny accept",
			"nft 'delete element t hosts { 10.0.0.1 }; add element t hosts { 10.0.0.2 : drop }'",
			"nft flush set t ports",
			"nft 'add table t { flags dormant; }'",
			"nft 'add chain t base { policy drop; }'",
		} {
			shell(t, "nft 'add table other; add chain other c; add rule other c accept; add element t recent { 10.0.0.9 }'")
			if repaired, err := repair(); repaired || err != nil {
				t.Fatalf("%s: unrelated changes: repaired %t, %v", name, repaired, err)
			}
			shell(t, damage)
			if repaired, err := repair(); !repaired || err != nil {
				t.Fatalf("%s: %s: repaired %t, %v", name, damage, repaired, err)
			}
			if got := shell(t, "nft list table t"); got != want {
				t.Fatalf("%s: after %s:\n%s\nwant:\n%s", name, damage, got, want)
			}
		}
	}
}

func TestOwnCommitDoesNotHideDrift(t *testing.T) {
	isolate(t)
	table := NewTable(IPv4, "t")
	b := table.Reset()
	fillSample(b)
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}
	shell(t, "nft flush chain t deny")
	b = table.Begin()
	b.AddChains(Chain{Name: "more"})
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}
	if drifted, err := table.Drifted(); !drifted {
		t.Errorf("no drift: %v", err)
	}
}

func TestBatchWithManySets(t *testing.T) {
	isolate(t)
	table := NewTable(IPv4, "t")
	batch := func() *Batch {
		b := table.Reset()
		for i := range maxBuffers + 1 {
			b.AddSet(Set{Name: fmt.Sprint("s", i), Key: []Field{Mark}})
			b.AddElements(fmt.Sprint("s", i), []Element{{Key: Number(1)}})
		}
		return b
	}
	for want, send := range []func() error{batch().Check, batch().Commit} {
		if err := send(); err != nil {
			t.Fatal(err)
		}
		if got, err := table.Elements(fmt.Sprint("s", maxBuffers)); len(got) != want || err != nil {
			t.Errorf("%d elements, %v; want %d", len(got), err, want)
		}
	}
}
