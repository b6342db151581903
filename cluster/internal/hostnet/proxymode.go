package hostnet

import (
	"fmt"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/process"
)

// CheckProxyMode fails if the cluster in dir and another running one would both use kube-proxy's
// iptables chains. Those have fixed names, so each proxy would keep overwriting the other's rules.
func CheckProxyMode(c *config.Config, dir string) error {
	if !usesSharedChains(c) {
		return nil
	}
	for _, other := range OtherClusters(dir) {
		if pid, _ := process.Running(config.Paths{Dir: other.Dir}.Lock(config.Node)); pid != 0 && usesSharedChains(other.Config) {
			return fmt.Errorf("only one cluster per host can use the iptables or ipvs proxy mode, and cluster %q does: use --proxy-mode=nftables", other.Name)
		}
	}
	return nil
}

func usesSharedChains(c *config.Config) bool {
	return !c.Lacks(config.Proxy) && c.PodNetwork.EffectiveProxyMode() != config.ProxyNFTables
}
