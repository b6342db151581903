package cluster

import (
	"github.com/skiff-k8s/skiff/cluster/check"
	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// CheckHost checks the requirements of the cluster or agent in dir, or of a new cluster there.
func CheckHost(dir string) []check.Requirement {
	needs := check.Config{DataDir: dir}
	if n, _, err := admin.NodeOf(dir); err == nil {
		needs.ExternalRuntime = externalRuntime(n.AsConfig())
	}
	if running, _ := anyRunning(config.Paths{Dir: dir}); !running { // otherwise it holds its own ports
		needs.Ports = config.Ports(dir)
	}
	return check.Host(needs)
}

// externalRuntime reports whether no node on this host uses the built-in runtime.
func externalRuntime(c *config.Config) bool {
	return c.Lacks(config.Kubelet) || c.RuntimeEndpoint != "" && len(c.Nodes) == 0
}
