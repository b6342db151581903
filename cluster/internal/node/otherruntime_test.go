package node

import (
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/network/bridge"
)

// A runtime is given a CNI configuration, but not where it has one of its own.
func TestRuntimeCNI(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net.d")
	br, err := bridge.New(bridge.Config{Name: "skt1", StateDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	r := &runtimeCNI{dir: dir, name: "10-skiff-skt1.conflist", state: "/s", mapsPorts: true, bridge: br, log: slog.New(slog.DiscardHandler)}
	both := []netip.Prefix{netip.MustParsePrefix("10.1.0.0/24"), netip.MustParsePrefix("fd00::/64")}
	if err := r.write(both); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(filepath.Join(dir, r.name))
	if err != nil {
		t.Fatal(err)
	}
	var list struct {
		Plugins []struct {
			Type string
			IPAM struct {
				DataDir string
				Ranges  [][]struct{ Subnet string }
				Routes  []struct{ Dst string }
			}
		}
	}
	if err := json.Unmarshal(raw, &list); err != nil {
		t.Fatal(err)
	}
	if len(list.Plugins) != 2 || list.Plugins[0].Type != "ptp" || list.Plugins[1].Type != "portmap" {
		t.Fatalf("%s", raw)
	}
	ipam := list.Plugins[0].IPAM
	if ipam.DataDir != "/s" || !reflect.DeepEqual(ipam.Ranges, [][]struct{ Subnet string }{{{"10.1.0.0/24"}}, {{"fd00::/64"}}}) || ipam.Routes[0].Dst != "0.0.0.0/0" || ipam.Routes[1].Dst != "::/0" {
		t.Errorf("%s", raw)
	}
	if err := r.remove(); err != nil {
		t.Error(err)
	}
	other := filepath.Join(dir, "05-other.conf")
	if err := os.WriteFile(other, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := r.write(both); err != nil {
		t.Fatal(err)
	}
	if err := r.remove(); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 || left[0].Name() != "05-other.conf" {
		t.Errorf("%v %v", left, err)
	}
}

func TestOwnerOfPods(t *testing.T) {
	if n := (&config.NodeConfig{ClusterID: "0123456789", NodeName: "n", RuntimeEndpoint: "unix:///run/c.sock"}); owner(n) != "01234567.n" {
		t.Errorf("owner %q", owner(n))
	}
	if n := (&config.NodeConfig{ClusterID: "0123456789", NodeName: "n"}); owner(n) != "" {
		t.Errorf("owner %q", owner(n))
	}
}

// What a node was told of registries in two ways counts.
func TestNodeRegistries(t *testing.T) {
	n := &config.NodeConfig{PlainHTTPRegistries: []string{"b:1"}, Registries: &config.Registries{PlainHTTP: []string{"a:1"}, CAFile: "/ca"}}
	if r := n.AllRegistries(); !reflect.DeepEqual(r.PlainHTTP, []string{"a:1", "b:1"}) || r.CAFile != "/ca" || len(n.Registries.PlainHTTP) != 1 {
		t.Errorf("%+v", r)
	}
}
