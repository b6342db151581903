package hostnet

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

func prefixesOf(t *testing.T, text string) []netip.Prefix {
	t.Helper()
	p, err := config.ParsePrefixes(strings.FieldsFunc(text, func(r rune) bool { return r == ',' }))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestCheckRanges(t *testing.T) {
	for _, tt := range []struct{ pods, services, want string }{
		{"", "", ""},
		{"10.244.0.0/16", "10.96.0.0/16", ""},
		{"10.244.0.0/16,fd00:244::/56", "10.96.0.0/16,fd00:96::/112", ""},
		{"fd00:244::/56,10.244.0.0/16", "fd00:96::/112,10.96.0.0/12", ""},
		{"fd00:244::/64", "fd00:96::/124", ""},
		{"10.244.0.0/16,fd00:244::/56", "", ""},
		{"10.244.0.0/16,10.245.0.0/16", "", "--pod-cidr=10.244.0.0/16,10.245.0.0/16: use one range, or one IPv4 and one IPv6 range"},
		{"", "10.96.0.0/16,fd00:96::/112,10.97.0.0/16", "--service-cidr=10.96.0.0/16,fd00:96::/112,10.97.0.0/16: use one range, or one IPv4 and one IPv6 range"},
		{"10.244.1.0/16", "", "--pod-cidr=10.244.1.0/16: 10.244.1.0/16 has host bits set; write 10.244.0.0/16"},
		{"10.244.0.0/25", "", "--pod-cidr=10.244.0.0/25: 10.244.0.0/25 is too small: each node gets a /24 of it; use a /24 or a wider range"},
		{"fd00:244::/72", "", "--pod-cidr=fd00:244::/72: fd00:244::/72 is too small: each node gets a /64 of it; use a /64 or a wider range"},
		{"fd00::/40", "", "--pod-cidr=fd00::/40: fd00::/40 is too large: it has more than 65536 parts of /64 for nodes; use at most a /48"},
		{"", "10.96.0.0/29", "--service-cidr=10.96.0.0/29: 10.96.0.0/29 is too small for Services: cluster DNS has the tenth address; use a /28 or a wider range"},
		{"", "fd00:96::/56", "--service-cidr=fd00:96::/56: fd00:96::/56 is too large for Services; use at most a /64; a /112 is usually enough"},
		{"10.0.0.0/8", "10.96.0.0/16", "--service-cidr=10.96.0.0/16: 10.96.0.0/16 overlaps 10.0.0.0/8 of --pod-cidr; choose another"},
		{"10.244.0.0/16,fd00:96::/56", "10.96.0.0/16,fd00:96::/112", "--service-cidr=10.96.0.0/16,fd00:96::/112: fd00:96::/112 overlaps fd00:96::/56 of --pod-cidr; choose another"},
		{"10.244.0.0/16", "fd00:96::/112", "--service-cidr=fd00:96::/112: IP families must match --pod-cidr=10.244.0.0/16, in the same order"},
		{"10.244.0.0/16,fd00:244::/56", "10.96.0.0/16", "--service-cidr=10.96.0.0/16: IP families must match --pod-cidr=10.244.0.0/16,fd00:244::/56, in the same order"},
		{"10.244.0.0/16,fd00:244::/56", "fd00:96::/112,10.96.0.0/16", "--service-cidr=fd00:96::/112,10.96.0.0/16: IP families must match --pod-cidr=10.244.0.0/16,fd00:244::/56, in the same order"},
		{"224.0.0.0/16", "", "--pod-cidr=224.0.0.0/16: 224.0.0.0/16 is not a routable unicast range; choose from 10.0.0.0/8 or fd00::/8"},
		{"fe80::/64", "", "--pod-cidr=fe80::/64: fe80::/64 is not a routable unicast range; choose from 10.0.0.0/8 or fd00::/8"},
	} {
		got := ""
		if err := CheckRanges("--pod-cidr", prefixesOf(t, tt.pods), "--service-cidr", prefixesOf(t, tt.services)); err != nil {
			got = err.Error()
		}
		if got != tt.want {
			t.Errorf("pods %q, services %q: %s\nwant %s", tt.pods, tt.services, got, tt.want)
		}
	}
}

func TestChooseRanges(t *testing.T) {
	four, six := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	for _, tt := range []struct {
		name, pods, services         string
		taken                        []string
		wantPods, wantServices, fail string
	}{
		{name: "usual", wantPods: "10.244.0.0/16", wantServices: "10.96.0.0/16"},
		{name: "usual ones taken", taken: []string{"10.244.7.0/24", "10.96.0.0/16"}, wantPods: "10.240.0.0/16", wantServices: "10.97.0.0/16"},
		{name: "both families, Services follow", pods: "10.244.0.0/16,fd00:244::/56", wantPods: "10.244.0.0/16,fd00:244::/56", wantServices: "10.96.0.0/16,fd01:2345:6789:200::/112"},
		{name: "both families, pods follow", services: "fd00:96::/112,10.96.0.0/16", wantPods: "fd01:2345:6789:100::/56,10.244.0.0/16", wantServices: "fd00:96::/112,10.96.0.0/16"},
		{name: "IPv6 alone", pods: "fd00:244::/56", wantPods: "fd00:244::/56", wantServices: "fd01:2345:6789:200::/112"},
		{name: "taken", pods: "10.1.0.0/16,fd00:244::/56", taken: []string{"fd00:244:0:4::/64"}, fail: "--pod-cidr=10.1.0.0/16,fd00:244::/56 overlaps fd00:244:0:4::/64 of another; choose another, or remove the setting"},
		{name: "node among pods", pods: "192.0.0.0/12", fail: "range 192.0.0.0/12 contains 192.0.2.1, an address of this host; choose another with --pod-cidr or --service-cidr"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := &config.Config{ID: "0123456789abcdef", NodeIPs: []netip.Addr{four}}
			var taken []Claim
			for _, p := range tt.taken {
				taken = append(taken, Claim{CIDR: netip.MustParsePrefix(p), Who: "another"})
			}
			_, err := ChooseRanges(c, config.Wanted{PodCIDRs: prefixesOf(t, tt.pods), ServiceCIDRs: prefixesOf(t, tt.services)}, []netip.Addr{six, four}, taken)
			if tt.fail != "" {
				if err == nil || err.Error() != tt.fail {
					t.Fatalf("%v, want %s", err, tt.fail)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if got := config.CIDRList(c.PodCIDRs); got != tt.wantPods {
				t.Errorf("pods %s, want %s", got, tt.wantPods)
			}
			if got := config.CIDRList(c.ServiceCIDRs); got != tt.wantServices {
				t.Errorf("Services %s, want %s", got, tt.wantServices)
			}
			for i, p := range c.PodCIDRs {
				if c.NodeIPs[i].Is6() != p.Addr().Is6() {
					t.Errorf("addresses %v for ranges %v", c.NodeIPs, c.PodCIDRs)
				}
			}
		})
	}
}

func TestSetNodeIPs(t *testing.T) {
	four, six := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	c := &config.Config{PodCIDRs: prefixesOf(t, "fd00:244::/56,10.244.0.0/16"), ServiceCIDRs: prefixesOf(t, "fd00:96::/112,10.96.0.0/16")}
	if err := SetNodeIPs(c, []netip.Addr{four, six}); err != nil || !slices.Equal(c.NodeIPs, []netip.Addr{six, four}) {
		t.Errorf("%v, %v: want the order of the cluster's families", c.NodeIPs, err)
	}
	for want, given := range map[string][]netip.Addr{
		"--node-ip=192.0.2.1,192.0.2.2: use one address per IP family":                          {four, four.Next()},
		"range 10.244.0.0/16 contains 10.244.7.7, an address of this host; choose another with": {netip.MustParseAddr("10.244.7.7"), six},
	} {
		if err := SetNodeIPs(c, given); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v: %v, want %s", given, err, want)
		}
	}
	c = &config.Config{PodCIDRs: prefixesOf(t, "10.244.0.0/16"), ServiceCIDRs: prefixesOf(t, "10.96.0.0/16")}
	want := "--node-ip=192.0.2.1,2001:db8::1: 2001:db8::1 does not match the IP family of pod CIDR 10.244.0.0/16; remove it"
	if err := SetNodeIPs(c, []netip.Addr{four, six}); err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}
