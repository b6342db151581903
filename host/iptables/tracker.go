package iptables

import (
	"bytes"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/host/nft"
)

// Tracker is a Tool that notices other programs' changes without running a program.
// One goroutine at a time.
type Tracker struct {
	*Tool
	ruleset *nft.Table
	seen    stamp
	changed bool
	wrote   bool
}

// stamp changes whenever rules are added or removed.
type stamp struct {
	generation uint32
	legacy     [3]tableInfo
}

// tableInfo is struct ipt_getinfo, which has the layout of struct ip6t_getinfo.
type tableInfo struct {
	name [32]byte
	// layout is the hooks, their offsets, the number of rules and their size.
	layout [13]uint32
}

// Track wraps a Tool. The first call of Changed reports true.
func Track(t *Tool) *Tracker {
	return &Tracker{Tool: t, ruleset: nft.NewTable(nft.IPv4, "filter"), changed: true}
}

// Load is Tool.Load for changes that Changed should not report.
func (t *Tracker) Load(rules []byte) error {
	before := t.stamp()
	err := t.Tool.Load(rules)
	after := t.stamp()
	commits := uint32(bytes.Count(rules, []byte("\nCOMMIT\n")))
	t.changed = t.changed || before != t.seen || after.generation-before.generation > commits
	t.seen, t.wrote = after, true
	return err
}

// Changed reports whether another program may have changed the rules since the last call. A change
// during Load can go unnoticed; thorough counts any Load as a change to catch it.
func (t *Tracker) Changed(thorough bool) bool {
	now := t.stamp()
	unsure := thorough && (t.wrote || now == stamp{})
	if !t.changed && now == t.seen && !unsure {
		return false
	}
	t.seen, t.changed, t.wrote = now, false, false
	return true
}

// Invalidate makes the next call of Changed report true.
func (t *Tracker) Invalidate() { t.changed = true }

// stamp leaves zero whatever this kernel cannot report.
func (t *Tracker) stamp() (s stamp) {
	if t.Variant != Legacy {
		s.generation, _ = t.ruleset.Generation()
	}
	if t.Variant == NFT {
		return s
	}
	family, level := unix.AF_INET, unix.SOL_IP
	if strings.HasPrefix(t.command, "ip6") {
		family, level = unix.AF_INET6, unix.SOL_IPV6
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return s
	}
	defer unix.Close(fd)
	for i, table := range []string{"mangle", "filter", "nat"} {
		const getInfo = 64 // IPT_SO_GET_INFO
		var info tableInfo
		copy(info.name[:], table)
		size := uint32(unsafe.Sizeof(info))
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(level), getInfo, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
		if errno == 0 {
			s.legacy[i] = info
		}
	}
	return s
}
