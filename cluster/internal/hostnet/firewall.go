package hostnet

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/host/iptables"
	"github.com/skiff-k8s/skiff/host/nft"
	"github.com/skiff-k8s/skiff/network/routes"
)

// Firewall lets a node's own traffic through an iptables FORWARD or INPUT chain whose policy is
// DROP, as Docker and ufw set it. An accept in skiff's tables cannot override a drop in another.
// The rules are appended, so the operator's explicit rules take precedence.
type Firewall struct {
	node    *config.NodeConfig
	filters []*filterTable
}

// filterTable is the filter table of one iptables variant and family.
type filterTable struct {
	v6       bool
	tool     *iptables.Tracker
	native   *nft.Table
	failed   bool
	listedAt time.Time
}

// NewFirewall changes nothing until Open is called.
func NewFirewall(n *config.NodeConfig) *Firewall {
	f := &Firewall{node: n}
	for _, variant := range iptables.Installed() {
		for _, pods := range n.PodCIDRs {
			v6 := pods.Addr().Is6()
			f.filters = append(f.filters, &filterTable{v6: v6, tool: iptables.Track(iptables.New(variant, v6)), native: nft.NewTable(familyOf(pods), "filter")})
		}
	}
	return f
}

// changed reports whether the table exists and may have changed. It runs no program, and does not
// create a legacy table, as reading one would.
func (t *filterTable) changed() (bool, error) {
	if t.tool.Variant != iptables.NFT {
		file := "/proc/thread-self/net/ip_tables_names"
		if t.v6 {
			file = "/proc/thread-self/net/ip6_tables_names"
		}
		if names, _ := os.ReadFile(file); strings.Contains(string(names), "filter") { // missing without the module
			// A new policy does not show in the size of a legacy table.
			return t.tool.Changed(false) || time.Since(t.listedAt) > 30*time.Second, nil
		}
	}
	if t.tool.Variant == iptables.Legacy {
		return false, nil
	}
	return t.native.Observe()
}

// Open adds the rules that are missing and reports whether there were any. It is cheap enough to
// call every second.
func (f *Firewall) Open() (added bool, err error) { return f.sync(true) }

// Close removes the rules. Call it on a new Firewall.
func (f *Firewall) Close() error {
	_, err := f.sync(false)
	return err
}

func (f *Firewall) sync(open bool) (wrote bool, err error) {
	for _, t := range f.filters {
		changed, failure := t.changed()
		if !changed && !t.failed {
			err = errors.Join(err, failure)
			continue
		}
		t.listedAt = time.Now()
		var edits []string
		for _, chain := range []string{"FORWARD", "INPUT"} {
			have, unreadable := t.tool.List("filter", chain)
			if errors.Is(unreadable, iptables.ErrIncompatible) {
				continue // a native nftables table of that name
			}
			failure = errors.Join(failure, unreadable)
			var want []string
			if open && slices.Contains(have, "-P "+chain+" DROP") {
				want = f.rules(chain, t.v6)
			}
			edits = append(edits, f.edits(have, want)...)
		}
		if failure == nil && len(edits) > 0 {
			failure = t.tool.Load([]byte("*filter\n" + strings.Join(edits, "\n") + "\nCOMMIT\n"))
			wrote = wrote || failure == nil
		}
		t.failed, err = failure != nil, errors.Join(err, failure)
	}
	return wrote, err
}

// suffix ends each of the node's rules.
func (f *Firewall) suffix() string {
	return " -m comment --comment skiff-" + f.node.Bridge + " -j ACCEPT"
}

// edits replaces the node's rules in a chain unless all are there.
func (f *Firewall) edits(have, want []string) (out []string) {
	for _, rule := range have {
		if strings.HasSuffix(strings.ReplaceAll(rule, `"`, ""), f.suffix()) {
			out = append(out, "-D"+strings.TrimPrefix(rule, "-A"))
		}
	}
	if len(out) == len(want) {
		return nil
	}
	return append(out, want...)
}

// rules opens nothing to other machines except Services, host ports and traffic from the pod CIDR.
func (f *Firewall) rules(chain string, v6 bool) (out []string) {
	n := f.node
	accept := func(match string) { out = append(out, "-A "+chain+" "+match+f.suffix()) }
	links := n.Bridge + "+" // the pod bridge, the bridge of additional nodes and VXLAN
	const known = " -m conntrack --ctstate RELATED,ESTABLISHED,DNAT"
	for _, cidr := range n.PodCIDRs {
		if cidr.Addr().Is6() != v6 {
			continue
		}
		pods := cidr.Masked().String()
		if chain == "FORWARD" {
			accept("-i " + links)
			accept("-o " + links + known)
			accept("-s " + pods + " -d " + pods)
			accept("-s " + pods + known)
			accept("-d " + pods + known)
			continue
		}
		for _, protocol := range []string{"udp", "tcp"} {
			accept("-s " + pods + " -d " + pods + " -p " + protocol + " --dport 53")
			accept("-i " + links + " -d " + pods + " -p " + protocol + " --dport 53")
		}
		accept(fmt.Sprintf("-i %s -p tcp --dport %d", links, n.KubeletPort))
		accept(fmt.Sprintf("-i %s -p udp --dport %d", links, cmp.Or(n.PodNetwork.VXLANPort, routes.DefaultPort)))
		if server, err := url.Parse(n.Server); err == nil && server.Port() != "" {
			accept("-i " + links + " -p tcp --dport " + server.Port())
		}
		if v6 {
			accept("-i " + links + " -p ipv6-icmp")
		}
	}
	return out
}
