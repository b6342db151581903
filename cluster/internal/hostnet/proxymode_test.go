package hostnet

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/process"
)

func TestOneClusterPerHostUsesIPTablesChains(t *testing.T) {
	for _, tc := range []struct {
		first, second     config.ProxyMode
		running, rejected bool
	}{
		{config.ProxyIPTables, config.ProxyIPTables, true, true},
		{config.ProxyIPVS, config.ProxyIPTables, true, true},
		{config.ProxyIPTables, config.ProxyIPTables, false, false},
		{config.ProxyIPTables, config.ProxyNFTables, true, false},
		{config.ProxyNFTables, config.ProxyIPVS, true, false},
	} {
		parent := t.TempDir()
		p := config.Paths{Dir: filepath.Join(parent, "first")}
		c, err := config.NewConfig("first")
		if err != nil {
			t.Fatal(err)
		}
		c.PodNetwork.ProxyMode = tc.first
		if err := errors.Join(os.Mkdir(p.Dir, 0o700), c.Save(p.Dir)); err != nil {
			t.Fatal(err)
		}
		if tc.running {
			lock, err := process.Lock(p.Lock(config.Node))
			if err != nil {
				t.Fatal(err)
			}
			defer lock.Close()
		}
		c.PodNetwork.ProxyMode = tc.second
		if err := CheckProxyMode(c, filepath.Join(parent, "second")); (err != nil) != tc.rejected {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
