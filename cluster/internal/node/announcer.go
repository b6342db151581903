package node

import (
	"log/slog"

	"k8s.io/client-go/informers"

	"github.com/skiff-k8s/skiff/cloud/baremetal"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/network/announce"
)

// newAnnouncer has a node answer for addresses of load balancers that are given to it.
func newAnnouncer(n *config.NodeConfig, shared informers.SharedInformerFactory, log *slog.Logger) (*announce.Announcer, error) {
	return announce.New(announce.Config{
		NodeName: n.NodeName, Annotation: baremetal.NodeAnnotation, Services: shared.Core().V1().Services().Informer(),
		Table: announceTable(n), PodLink: n.Bridge, NodeIPs: n.NodeIPs, Logger: log,
	})
}

// announceTable is the name of the nftables tables of load balancers' addresses.
func announceTable(n *config.NodeConfig) string { return n.Bridge + "-balancers" }
