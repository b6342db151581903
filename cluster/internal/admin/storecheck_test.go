package admin

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/store/etcd"
)

// unstartedCluster has its configuration and keys, but no store yet.
func unstartedCluster(t *testing.T) (*config.Config, config.Paths) {
	t.Helper()
	p := config.Paths{Dir: t.TempDir()}
	text := `{"format":1,"name":"c","id":"0123456789abcdef","nodeName":"n","nodeIP":"192.0.2.1","apiPort":6443,"bridge":"sk0123",
		"podCIDR":"10.244.0.0/16","serviceCIDR":"10.96.0.0/16","domain":"cluster.local","controlPlaneEndpoint":"192.0.2.1:6443"}`
	if err := os.WriteFile(p.Config(), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(p.Dir)
	if err == nil {
		_, err = EnsureCredentials(p.Dir, c)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c, p
}

func TestMissingStore(t *testing.T) {
	for _, test := range []struct {
		name            string
		stateFile, lost bool
		files           []string
	}{
		{name: "first start interrupted", stateFile: true, files: []string{"run/change.lock", "log/control-plane.log", "etcd/lock"}},
		{name: "older version, never started", files: []string{"run/change.lock"}},
		{name: "older version, started", lost: true, files: []string{"run/change.lock", "log/control-plane.log"}},
		{name: "keys copied from a backup", lost: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, p := unstartedCluster(t)
			var err error
			if !test.stateFile {
				err = os.Remove(EtcdDir(p.Etcd()).StateFile)
			}
			for _, name := range test.files {
				path := filepath.Join(p.Dir, name)
				err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600))
			}
			if err != nil {
				t.Fatal(err)
			}
			err = CheckStore(p)
			if (err != nil) != test.lost || test.lost && (!errors.Is(err, etcd.ErrDataMissing) || !strings.Contains(err.Error(), "skiff etcd member rejoin")) {
				t.Errorf("got %v, want lost: %t", err, test.lost)
			}
		})
	}
}

func TestLostKeysAreNotRegenerated(t *testing.T) {
	c, p := unstartedCluster(t)
	for _, name := range []string{".", "ca.crt", "ca.key", "sa.key", "front-proxy-ca.crt", "etcd"} {
		path := filepath.Join(p.PKI(), name)
		if err := os.Rename(path, path+".away"); err != nil {
			t.Fatal(err)
		}
		if _, err := EnsureCredentials(p.Dir, c); err == nil || !strings.Contains(err.Error(), path) || exists(path) {
			t.Fatalf("without %s: %v", path, err)
		}
		if err := os.Rename(path+".away", path); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Rename(filepath.Join(p.PKI(), "admin.key"), filepath.Join(p.PKI(), "ca.key")); err != nil {
		t.Fatal(err)
	}
	if _, err := EnsureCredentials(p.Dir, c); err == nil || !strings.Contains(err.Error(), "does not match") {
		t.Errorf("with the wrong CA key: %v", err)
	}
}
