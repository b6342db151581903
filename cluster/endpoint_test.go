package cluster

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/join"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
)

func TestEvenMembers(t *testing.T) {
	for n, want := range map[int]string{1: "", 2: "the loss of 0, as 1", 3: "", 4: "the loss of 1, as 3", 5: ""} {
		if got := evenMembers(n); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%d members: %q", n, got)
		}
	}
}

// endpointConfig is a cluster behind an endpoint.
func endpointConfig(t *testing.T) *config.Config {
	t.Helper()
	c, err := config.NewConfig("default")
	if err != nil {
		t.Fatal(err)
	}
	c.NodeName, c.NodeIPs, c.ControlPlaneEndpoint = "m1", []netip.Addr{netip.MustParseAddr("192.0.2.11")}, "k8s.example.com:443"
	return c
}

// TestEndpointEverywhere: what others are told is the endpoint, what is here is asked here.
func TestEndpointEverywhere(t *testing.T) {
	c, dir := endpointConfig(t), t.TempDir()
	if err := c.Save(dir); err != nil {
		t.Fatal(err)
	}
	creds, err := admin.EnsureCredentials(dir, c)
	if err != nil {
		t.Fatal(err)
	}
	p := config.Paths{Dir: dir}
	file, err := clientcmd.LoadFromFile(p.Kubeconfig())
	if err != nil {
		t.Fatal(err)
	}
	for _, cl := range file.Clusters {
		if cl.Server != "https://k8s.example.com:443" {
			t.Errorf("the kubeconfig leads to %s", cl.Server)
		}
	}
	if admin, err := admin.ClientConfig(p); err != nil || admin.Host != c.Server() {
		t.Errorf("this host's own commands ask %v (%v)", admin, err)
	}
	if got := admin.JoinInfo(c, creds).Server; got != "https://k8s.example.com:443" {
		t.Errorf("nodes are led to %s", got)
	}
	if n := c.Node(); n.Server != c.Server() {
		t.Errorf("the node beside it asks %s", n.Server)
	}
	serving, err := admin.Certificate(creds.APIServer)
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{"k8s.example.com", "192.0.2.11", "127.0.0.1"} {
		if err := serving.Leaf.VerifyHostname(host); err != nil {
			t.Error(err)
		}
	}
	q := admin.Quorum(c, p)
	if q == nil || q.Peer.String() != "192.0.2.11:2380" || q.Client.String() != "192.0.2.11:2379" {
		t.Fatalf("etcd's member is %+v", q)
	}
	if ports := c.ListenPorts(); !slices.Contains(ports, 2379) || !slices.Contains(ports, 2380) {
		t.Errorf("ports %v", ports)
	}
	c.ControlPlaneEndpoint = ""
	if admin.Quorum(c, p) != nil || c.KubeconfigServer() != c.Server() {
		t.Error("a cluster without an endpoint has several members")
	}
}

// TestTakeJoined: what the user says of a cluster that is joined must be so.
func TestTakeJoined(t *testing.T) {
	external := &config.ExternalEtcd{Servers: []string{"https://192.0.2.1:2379"}}
	for _, c := range []struct {
		name, want string
		change     func(*config.Config)
		opts       UpOptions
	}{
		{name: "nothing said"},
		{name: "same endpoint", opts: UpOptions{Reach: Reach{Endpoint: "k8s.example.com:443"}}},
		{name: "other endpoint", opts: UpOptions{Reach: Reach{Endpoint: "other.example.com"}}, want: "the cluster has k8s.example.com:443"},
		{name: "etcd of others, not here", opts: UpOptions{Etcd: external}, want: "--etcd-servers"},
		{name: "etcd of others", change: func(c *config.Config) { c.Etcd = external }, want: "set --etcd-servers https://192.0.2.1:2379"},
		{name: "etcd of others, said", change: func(c *config.Config) { c.Etcd = external }, opts: UpOptions{Etcd: external}},
		{name: "address of pods", change: func(c *config.Config) { c.NodeIPs[0] = netip.MustParseAddr("10.244.1.1") }, want: "is inside the range of the cluster's pods"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := endpointConfig(t)
			if cfg.Joined = (&config.JoinedFrom{}); c.change != nil {
				c.change(cfg)
			}
			if err := c.opts.collectSettings(); err != nil {
				t.Fatal(err)
			}
			err := takeJoined(cfg, c.opts, settings.Shared{})
			if (err == nil) != (c.want == "") || err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n")) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

// TestJoinControlPlaneFlags: what is lacking is said before anything is asked or made.
func TestJoinControlPlaneFlags(t *testing.T) {
	key, token := strings.Repeat("0a", 32), "abcdef.0123456789abcdef@sha256:"+strings.Repeat("0a", 32)
	own := t.TempDir()
	if err := endpointConfig(t).Save(own); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, want, dir string
		join            join.ControlPlaneJoin
	}{
		{"no key", "--certificate-key is required", "", join.ControlPlaneJoin{Server: "192.0.2.1", Token: token}},
		{"bad key", "--certificate-key is not a valid key", "", join.ControlPlaneJoin{Server: "192.0.2.1", Token: token, CertificateKey: "12"}},
		{"no server", "--server is required", "", join.ControlPlaneJoin{Token: token, CertificateKey: key}},
		{"no token", "--token is required", "", join.ControlPlaneJoin{Server: "192.0.2.1", CertificateKey: key}},
		{"no hash", "has no hash of the cluster's CA", "", join.ControlPlaneJoin{Server: "192.0.2.1", Token: token[:23], CertificateKey: key}},
		{"own cluster", "holds the first control plane of a cluster", own, join.ControlPlaneJoin{Server: "192.0.2.1", Token: token, CertificateKey: key}},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := UpOptions{Name: "default", Dir: c.dir, Join: c.join, Progress: t.Output()}
			if o.Dir == "" {
				o.Dir = t.TempDir()
			}
			err := o.joinControlPlane(t.Context(), newSteps(t.Output()))
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}
