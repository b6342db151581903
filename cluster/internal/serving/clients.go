package serving

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"

	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/controllers"
)

// Poll tries until it works. What it asks is another process, so there is nothing to wait on.
func Poll(ctx context.Context, every time.Duration, try func(context.Context) error) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return err
		}
	}
}

// ClientsFor makes the clients of a configuration over one HTTP client.
func ClientsFor(cfg *rest.Config, hc *http.Client) (controllers.Clients, error) {
	client, err := kubernetes.NewForConfigAndClient(cfg, hc)
	if err != nil {
		return controllers.Clients{}, fmt.Errorf("create client (%s): %w", cfg.UserAgent, err)
	}
	meta, err := metadata.NewForConfigAndClient(metadata.ConfigFor(cfg), hc)
	if err != nil {
		return controllers.Clients{}, fmt.Errorf("create metadata client (%s): %w", cfg.UserAgent, err)
	}
	return controllers.Clients{Kubernetes: client, Metadata: meta}, nil
}

func NewClient(server string, identity rest.TLSClientConfig, dial func(context.Context, string, string) (net.Conn, error)) (kubernetes.Interface, error) {
	cfg := &rest.Config{
		Host: server, UserAgent: "skiff", QPS: 100, Burst: 200,
		TLSClientConfig: identity, Dial: dial,
		ContentConfig: rest.ContentConfig{
			ContentType:        runtime.ContentTypeProtobuf,
			AcceptContentTypes: runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON,
		},
	}
	client, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("create client: %w", err)
	}
	return client, nil
}

// RunWith runs a component and the informers that it reads.
func RunWith(ctx context.Context, shared informers.SharedInformerFactory, c component.Component) error {
	ctx, cancel := context.WithCancel(ctx)
	defer shared.Shutdown()
	defer cancel()
	shared.StartWithContext(ctx)
	return c.Run(ctx)
}
