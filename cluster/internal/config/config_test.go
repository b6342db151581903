package config

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/skiff-k8s/skiff/host/netlink"
)

func TestConfigIsKept(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "d")
	c, err := LoadOrCreate("one", dir)
	if err != nil {
		t.Fatal(err)
	}
	again, err := LoadOrCreate("one", dir)
	if err != nil || again.ID != c.ID || again.Bridge != c.Bridge {
		t.Fatalf("%+v, %v; want %+v", again, err, c)
	}
	if _, err := LoadOrCreate("two", dir); err == nil || !strings.Contains(err.Error(), `"one"`) {
		t.Errorf("another name: %v", err)
	}
}

func TestNewerFormatIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(Paths{dir}.Config(), []byte(`{"format":99,"createdBy":"v9.0.0"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(dir); err == nil || !strings.Contains(err.Error(), "v9.0.0") {
		t.Errorf("format 99: %v", err)
	}
}

func TestAddressThatIsGone(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "d")
	c, err := LoadOrCreate("one", dir)
	if err != nil {
		t.Fatal(err)
	}
	kept := c.NodeIPs[0]
	if err := c.FollowAddress(); err != nil || c.NodeIPs[0] != kept {
		t.Fatalf("%s became %s, %v", kept, c.NodeIPs[0], err)
	}
	c.NodeIPs[0] = netip.MustParseAddr("203.0.113.77")
	if err := errors.Join(c.FollowAddress(), c.Save(dir)); err != nil {
		t.Fatal(err)
	}
	want, err := netlink.DefaultAddress()
	if err != nil || c.NodeIPs[0] != want {
		t.Fatalf("took %s, want %s (%v)", c.NodeIPs[0], want, err)
	}
	if again, err := Load(dir); err != nil || again.NodeIPs[0] != want {
		t.Errorf("saved %v, %v", again, err)
	}
}

func TestValidate(t *testing.T) {
	for _, c := range []struct{ name, dir, want string }{
		{"ok", "/var/lib/skiff/ok", ""},
		{"Upper", "/d", "--name"},
		{"ok", "relative", "absolute"},
		{"ok", "/" + strings.Repeat("x", 120), "shorter"},
	} {
		err := Validate(c.name, c.dir)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: %v, want %q", c.name, c.dir, err, c.want)
		}
	}
}

func TestParseEndpoint(t *testing.T) {
	for in, want := range map[string]string{
		"192.0.2.1":              "192.0.2.1:6443",
		"192.0.2.1:443":          "192.0.2.1:443",
		"k8s.example.com":        "k8s.example.com:6443",
		"k8s.example.com:8443":   "k8s.example.com:8443",
		"2001:db8::1":            "[2001:db8::1]:6443",
		"[2001:db8::1]:443":      "[2001:db8::1]:443",
		"":                       "",
		"0.0.0.0":                "",
		"127.0.0.1:6443":         "",
		"a b":                    "",
		"https://192.0.2.1:6443": "",
		"192.0.2.1:0":            "",
		"192.0.2.1:70000":        "",
	} {
		got, err := ParseEndpoint(in, 6443)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%q is %q (%v), want %q", in, got, err, want)
		}
		if err != nil && (!strings.HasPrefix(err.Error(), "--control-plane-endpoint="+in) || strings.Contains(err.Error(), "\n")) {
			t.Errorf("%q: %v", in, err)
		}
	}
}

// A node's kubelet may not give itself labels of Kubernetes' own but for a few (KEP-279).
func TestOwnLabels(t *testing.T) {
	for key, own := range map[string]bool{
		"tier": true, "example.com/tier": true, "topology.kubernetes.io/zone": true, "node.kubernetes.io/instance-type": true,
		"node-role.kubernetes.io/worker": false, "node-restriction.kubernetes.io/a": false, "kubernetes.io/os": false, "x.k8s.io/a": false, "notkubernetes.io/a": true,
	} {
		if got := OwnLabel(key); got != own {
			t.Errorf("%s: %v, want %v", key, got, own)
		}
	}
}

func TestWithout(t *testing.T) {
	for _, tt := range []struct {
		without, says string
		ports         []uint16
	}{
		{"", "", []uint16{6443, 10250}},
		{"kube-scheduler", "", []uint16{6443, 10250}},
		{"kubelet,kube-proxy", "", []uint16{6443}},
		{"kube-apiserver,kube-scheduler,kube-controller-manager", "", []uint16{10250}},
		{"kube-apiserver,kube-scheduler", "run skiff kube-controller-manager", nil},
		{"scheduler", "--without=scheduler: unknown component", nil},
	} {
		names := strings.FieldsFunc(tt.without, func(r rune) bool { return r == ',' })
		err := CheckWithout(names)
		if (err == nil) != (tt.says == "") || err != nil && !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%q: %v, want %q", tt.without, err, tt.says)
		}
		if c := (&Config{APIPort: 6443, KubeletPort: 10250, Without: names}); err == nil && !slices.Equal(c.ListenPorts(), tt.ports) {
			t.Errorf("%q: ports %v, want %v", tt.without, c.ListenPorts(), tt.ports)
		}
	}
}
