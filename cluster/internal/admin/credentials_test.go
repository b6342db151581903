package admin

import (
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// TestOldConfigReads: files of before there were two families mean the same, and what is
// written now can be read by the skiff that wrote those.
func TestOldConfigReads(t *testing.T) {
	dir := t.TempDir()
	old := `{"format":1,"name":"c","id":"0123456789abcdef","createdBy":"0.2.0","nodeName":"n","nodeIP":"192.0.2.1","apiPort":6443,"kubeletPort":10250,
		"podCIDR":"10.244.0.0/16","serviceCIDR":"10.96.0.0/16","domain":"cluster.local","bridge":"sk0123"}`
	if err := os.WriteFile(filepath.Join(dir, "cluster.json"), []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	n := c.Node()
	if !slices.Equal(n.NodeIPs, []netip.Addr{netip.MustParseAddr("192.0.2.1")}) || config.CIDRList(n.PodCIDRs) != "10.244.0.0/16" || config.CIDRList(n.ServiceCIDRs) != "10.96.0.0/16" || n.DNS[0].String() != "10.96.0.10" {
		t.Errorf("node %+v", n)
	}
	c.NodeIPs = append(c.NodeIPs, netip.MustParseAddr("2001:db8::1"))
	c.PodCIDRs = append(c.PodCIDRs, netip.MustParsePrefix("fd00:244::/56"))
	c.ServiceCIDRs = append(c.ServiceCIDRs, netip.MustParsePrefix("fd00:96::/112"))
	if err := c.Save(dir); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(dir, "cluster.json"))
	if err != nil {
		t.Fatal(err)
	}
	var before struct{ NodeIP, PodCIDR, ServiceCIDR, NodeName string }
	if err := json.Unmarshal(text, &before); err != nil {
		t.Fatal(err)
	}
	if before.NodeIP != "192.0.2.1" || before.PodCIDR != "10.244.0.0/16" || before.ServiceCIDR != "10.96.0.0/16" || before.NodeName != "n" {
		t.Errorf("an older skiff reads %+v", before)
	}
	again, err := config.Load(dir)
	if err != nil || len(again.NodeIPs) != 2 || config.CIDRList(again.PodCIDRs) != "10.244.0.0/16,fd00:244::/56" || config.CIDRList(again.ServiceCIDRs) != "10.96.0.0/16,fd00:96::/112" {
		t.Errorf("%+v, %v", again, err)
	}
	names, ips := ServingNames(again)
	for _, want := range []string{"192.0.2.1", "2001:db8::1", "10.96.0.1", "fd00:96::1"} {
		if !slices.Contains(ips, netip.MustParseAddr(want)) {
			t.Errorf("the API server's certificate is not for %s, but %v %v", want, ips, names)
		}
	}
}
