package cluster

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
)

func testCluster() *config.Config {
	return &config.Config{
		Name: "one", ID: "0123456789abcdef", NodeName: "host", Bridge: "sk0123", APIPort: 6443, KubeletPort: 10250,
		NodeIPs:  []netip.Addr{netip.MustParseAddr("192.0.2.2")},
		PodCIDRs: prefixes("10.244.0.0/16"), ServiceCIDRs: prefixes("10.96.0.0/16"),
	}
}

func prefixes(list ...string) []netip.Prefix {
	var out []netip.Prefix
	for _, s := range list {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}

func TestNodesHaveNamesAndAddressesOfTheirOwn(t *testing.T) {
	c := testCluster()
	p := config.Paths{Dir: "/var/lib/skiff/one"}
	if err := growNodes(c, 3); err != nil {
		t.Fatal(err)
	}
	c.Nodes = append(c.Nodes, config.NodeSpec{Name: "other"})
	place := func() string {
		t.Helper()
		if err := placeNodes(c, p, hostnet.Claims(c)); err != nil {
			t.Fatal(err)
		}
		var out []string
		for _, s := range c.Nodes {
			out = append(out, fmt.Sprint(s.Name, s.Addresses))
		}
		return strings.Join(out, " ")
	}
	if got, want := place(), "host-2[172.28.0.2] host-3[172.28.0.3] other[172.28.0.4]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	// Who stays keeps its address; what is free is given again.
	c.Nodes = append(c.Nodes[:1], c.Nodes[2:]...)
	if err := growNodes(c, 4); err != nil {
		t.Fatal(err)
	}
	if got, want := place(), "host-2[172.28.0.2] other[172.28.0.4] host-3[172.28.0.3]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if err := growNodes(c, 2); err == nil || !strings.Contains(err.Error(), "--nodes 2") || !strings.Contains(err.Error(), "skiff node rm") {
		t.Errorf("fewer nodes: %v", err)
	}
	c.Nodes[0].Leaving = true
	if got := len(c.Staying()); got != 2 {
		t.Errorf("%d nodes stay", got)
	}
}

func TestBothFamiliesOfNodes(t *testing.T) {
	c := testCluster()
	c.NodeIPs = append(c.NodeIPs, netip.MustParseAddr("fd00::2"))
	c.Nodes = []config.NodeSpec{{Name: "a"}, {Name: "b"}}
	if err := placeNodes(c, config.Paths{Dir: "/x"}, nil); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(c.NodeSubnets, c.Nodes[1].Addresses), "[172.28.0.0/24 fd01:2345:6789::/64] [172.28.0.3 fd01:2345:6789::3]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestMistakenNodes(t *testing.T) {
	for _, m := range []struct {
		spec config.NodeSpec
		want string
	}{
		{config.NodeSpec{Name: "host"}, "taken"},
		{config.NodeSpec{Name: "there"}, "taken"},
		{config.NodeSpec{Name: "Not_A_Name"}, "Not_A_Name"},
		{config.NodeSpec{Name: strings.Repeat("long.", 20) + "x"}, "shorter"},
		{config.NodeSpec{Name: "x", Labels: map[string]string{"-a": "b"}}, `label "-a"`},
		{config.NodeSpec{Name: "x", Labels: map[string]string{"a": "b c"}}, "label a"},
		{config.NodeSpec{Name: "x", Taints: []corev1.Taint{{Key: "a", Effect: "Never"}}}, `effect "Never"`},
		{config.NodeSpec{Name: "x", Taints: []corev1.Taint{{Key: "a", Effect: "NoExecute"}, {Key: "a", Value: "b", Effect: "NoExecute"}}}, "twice"},
	} {
		c := testCluster()
		c.Nodes = []config.NodeSpec{{Name: "there"}, m.spec}
		if err := placeNodes(c, config.Paths{Dir: "/var/lib/skiff/one"}, nil); err == nil || !strings.Contains(err.Error(), m.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%+v: %v, want an error with %s", m.spec, err, m.want)
		}
	}
}

func TestFreeRanges(t *testing.T) {
	route := func(s string) hostnet.Claim {
		return hostnet.Claim{CIDR: netip.MustParsePrefix(s), Who: "a route", Route: true}
	}
	cluster := func(s string) hostnet.Claim { return hostnet.Claim{CIDR: netip.MustParsePrefix(s), Who: `cluster "b"`} }
	for _, c := range []struct {
		name  string
		taken []hostnet.Claim
		want  string
	}{
		{"nobody", nil, "10.244.0.0/16"},
		{"another cluster", []hostnet.Claim{cluster("10.244.0.0/16")}, "10.240.0.0/16"},
		{"a part of it", []hostnet.Claim{route("10.244.7.0/24"), cluster("10.240.0.0/15")}, "10.242.0.0/16"},
		{"a wide route says only where the rest goes", []hostnet.Claim{route("10.0.0.0/8")}, "10.244.0.0/16"},
		{"a wide range of a cluster is taken", []hostnet.Claim{cluster("10.0.0.0/8")}, "172.20.0.0/16"},
		{"another family", []hostnet.Claim{route("fd00::/8")}, "10.244.0.0/16"},
	} {
		got, err := hostnet.FreeRange("pod addresses", "mend", hostnet.PodCandidates, c.taken)
		if err != nil || got.String() != c.want {
			t.Errorf("%s: %s, %v; want %s", c.name, got, err, c.want)
		}
	}
	if _, err := hostnet.FreeRange("pod addresses", "choose one with --pod-cidr", hostnet.PodCandidates, []hostnet.Claim{cluster("0.0.0.0/0")}); err == nil || !strings.Contains(err.Error(), `cluster "b"`) || !strings.Contains(err.Error(), "--pod-cidr") {
		t.Errorf("all taken: %v", err)
	}
	if p, ok := hostnet.FreeSubnet(hostnet.NodeRange, 24, []hostnet.Claim{route("172.28.0.0/24"), cluster("172.28.1.0/24")}); !ok || p.String() != "172.28.2.0/24" {
		t.Errorf("subnet %s, %v", p, ok)
	}
	if _, ok := hostnet.FreeSubnet(hostnet.NodeRange, 24, []hostnet.Claim{cluster("172.16.0.0/12")}); ok {
		t.Error("a subnet of a range that is taken")
	}
}

func TestChosenRangesThatClash(t *testing.T) {
	b := testCluster()
	b.Name, b.NodeSubnets = "b", prefixes("172.28.0.0/24")
	for _, x := range []struct {
		want config.Wanted
		say  []string
	}{
		{config.Wanted{PodCIDRs: prefixes("10.244.0.0/16")}, []string{"--pod-cidr=10.244.0.0/16", `cluster "b"`, "choose another"}},
		{config.Wanted{ServiceCIDRs: prefixes("10.96.0.0/16")}, []string{"--service-cidr=10.96.0.0/16", `cluster "b"`}},
		{config.Wanted{PodCIDRs: prefixes("172.28.0.0/16")}, []string{"--pod-cidr=172.28.0.0/16", "172.28.0.0/24", `cluster "b"`}},
		{config.Wanted{APIPort: 6443}, []string{"--api-port=6443", `cluster "b"`}},
		{config.Wanted{KubeletPort: 10250}, []string{"--kubelet-port=10250", `cluster "b"`}},
	} {
		c := testCluster()
		err := choose(c, x.want, c.NodeIPs, hostnet.Claims(b))
		if err == nil {
			t.Errorf("%+v: no error", x.want)
			continue
		}
		for _, s := range x.say {
			if !strings.Contains(err.Error(), s) {
				t.Errorf("%+v: %v does not mention %s", x.want, err, s)
			}
		}
	}
}

func TestLinkNamesFit(t *testing.T) {
	c := testCluster()
	seen := map[string]bool{hostnet.NodeLink(c): true}
	for i := range 100 {
		name := hostnet.NodePort(c, fmt.Sprintf("host-%d", i))
		if len(name) > 15 || seen[name] {
			t.Fatalf("link %s has %d bytes, or is another's", name, len(name))
		}
		seen[name] = true
	}
}

func TestHostname(t *testing.T) {
	for node, want := range map[string]string{"a": "a", strings.Repeat("a", 63) + "." + "b": strings.Repeat("a", 63), strings.Repeat("b", 80): strings.Repeat("b", 64)} {
		if got := hostname(node); got != want {
			t.Errorf("%s: %s, want %s", node, got, want)
		}
	}
}
