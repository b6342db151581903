package node

import (
	"os"
	"slices"
	"testing"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// TestFormerProxyModes are known until their rules are gone, and then no more.
func TestFormerProxyModes(t *testing.T) {
	p := config.Paths{Dir: t.TempDir()}
	if err := os.MkdirAll(p.Run(), 0o755); err != nil {
		t.Fatal(err)
	}
	change := func(m config.ProxyMode, want ...config.ProxyMode) func() error {
		t.Helper()
		former, forget, err := changeProxyMode(p, m)
		if err != nil || !slices.Equal(former, want) {
			t.Errorf("%s after %v (%v), want %v", m, former, err, want)
		}
		return forget
	}
	change(config.ProxyNFTables)
	change(config.ProxyIPTables, config.ProxyNFTables)
	forget := change(config.ProxyIPTables, config.ProxyNFTables) // it ended before it could take them away
	if err := forget(); err != nil {
		t.Fatal(err)
	}
	change(config.ProxyIPTables)
	change(config.ProxyNFTables, config.ProxyIPTables)
	if err := os.WriteFile(proxyModesFile(p), []byte("userspace\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := changeProxyMode(p, config.ProxyNFTables); err == nil {
		t.Error("an unknown mode is taken")
	}
}
