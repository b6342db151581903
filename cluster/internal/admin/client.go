package admin

import (
	"fmt"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// ClientConfig is the client configuration of the admin kubeconfig, for this host's API server.
func ClientConfig(p config.Paths) (*rest.Config, error) {
	cfg, err := clientcmd.BuildConfigFromFlags("", p.Kubeconfig())
	if err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	if c, err := config.Load(p.Dir); err == nil && c.ControlPlaneEndpoint != "" {
		cfg.Host = c.Server() // the kubeconfig names what stands in front of it
	}
	return cfg, nil
}

func Client(p config.Paths) (kubernetes.Interface, error) {
	cfg, err := ClientConfig(p)
	if err != nil {
		return nil, err
	}
	client, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("create client: %w", err)
	}
	return client, nil
}
