package node

import (
	"log/slog"

	"k8s.io/client-go/kubernetes"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/kubelet/localpath"
)

// newLocalPath makes the node's part.
func newLocalPath(n *config.NodeConfig, p config.Paths, client kubernetes.Interface, log *slog.Logger) (component.Component, error) {
	return localpath.New(localpath.Config{NodeName: n.NodeName, Directory: p.LocalPathVolumes(), Client: client, Logger: log.With("component", "local-path")})
}
