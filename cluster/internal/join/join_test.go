package join

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

func TestServerURL(t *testing.T) {
	for in, want := range map[string]string{
		"192.0.2.1":              "https://192.0.2.1:6443",
		"192.0.2.1:7443":         "https://192.0.2.1:7443",
		"https://k8s.example":    "https://k8s.example:6443",
		"https://k8s.example/":   "https://k8s.example:6443",
		"https://[2001:db8::1]":  "https://[2001:db8::1]:6443",
		"http://192.0.2.1":       "",
		"https://h/path":         "",
		"https://u:p@h":          "",
		"https://":               "",
		"https://192.0.2.1:port": "",
	} {
		got, err := ServerURL(in)
		if got != want || (err == nil) != (want != "") || err != nil && !strings.HasPrefix(err.Error(), "--server ") {
			t.Errorf("%q: %q, %v; want %q", in, got, err, want)
		}
	}
}

func TestClock(t *testing.T) {
	now := time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		there time.Time
		want  string
	}{
		{now, ""}, {now.Add(4 * time.Minute), ""}, {now.Add(-4 * time.Minute), ""},
		{now.Add(2 * time.Hour), "2h0m0s behind"}, {now.Add(-48 * time.Hour), "48h0m0s ahead of"},
	} {
		err := checkClock(c.there.Format(http.TimeFormat), now)
		if (err == nil) != (c.want == "") || err != nil && !(strings.Contains(err.Error(), c.want) && strings.Contains(err.Error(), "correct the clock")) {
			t.Errorf("there %s: %v, want %q", c.there, err, c.want)
		}
	}
	if err := checkClock("", now); err != nil {
		t.Errorf("no Date: %v", err)
	}
}

func TestNodeOfEachFamily(t *testing.T) {
	four, six := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	for _, tt := range []struct {
		pods       string
		known, has []netip.Addr
		want       []netip.Addr
	}{
		{"10.0.0.0/16", []netip.Addr{four}, []netip.Addr{four, six}, []netip.Addr{four}},
		{"10.0.0.0/16,fd00::/56", []netip.Addr{four}, []netip.Addr{four, six}, []netip.Addr{four, six}},
		{"10.0.0.0/16,fd00::/56", []netip.Addr{six}, []netip.Addr{four, six}, []netip.Addr{four, six}},
		{"fd00::/56,10.0.0.0/16", []netip.Addr{four}, []netip.Addr{four, six}, []netip.Addr{six, four}},
		{"10.0.0.0/16,fd00::/56", []netip.Addr{four}, []netip.Addr{four}, []netip.Addr{four}},
		{"fd00::/56", []netip.Addr{four}, []netip.Addr{four}, []netip.Addr{four}},
	} {
		n := &config.NodeConfig{NodeIPs: tt.known, PodCIDRs: prefixesOf(t, tt.pods)}
		addFamilies(n, func(v6 bool) (netip.Addr, error) {
			for _, a := range tt.has {
				if a.Is6() == v6 {
					return a, nil
				}
			}
			return netip.Addr{}, errors.New("none")
		})
		if !slices.Equal(n.NodeIPs, tt.want) {
			t.Errorf("pods %s, known %v of %v: %v, want %v", tt.pods, tt.known, tt.has, n.NodeIPs, tt.want)
		}
	}
}

func prefixesOf(t *testing.T, text string) []netip.Prefix {
	t.Helper()
	p, err := config.ParsePrefixes(strings.FieldsFunc(text, func(r rune) bool { return r == ',' }))
	if err != nil {
		t.Fatal(err)
	}
	return p
}
