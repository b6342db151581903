package node

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/internal/watchretry"
)

// Client talks to the API server as the node.
func Client(n *config.NodeConfig, creds *admin.NodeCredentials) (kubernetes.Interface, error) {
	cfg := &rest.Config{
		Host: n.Server, UserAgent: "skiff", QPS: 100, Burst: 200, Dial: creds.Conns.DialContext,
		TLSClientConfig: rest.TLSClientConfig{CAData: creds.CA, CertFile: creds.ClientCert, KeyFile: creds.ClientKey},
		ContentConfig: rest.ContentConfig{
			ContentType:        runtime.ContentTypeProtobuf,
			AcceptContentTypes: runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON,
		},
		WrapTransport: watchretry.Wrap,
	}
	if n.PartOf != "" { // the API server is on this host, whatever HTTPS_PROXY says
		cfg.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
	}
	client, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("create the node's API client: %w", err)
	}
	return client, nil
}

// runInformers runs a factory's informers. It does not wait for them to stop, because one that is
// backing off ignores cancellation.
func runInformers(factory informers.SharedInformerFactory) component.Func {
	return func(ctx context.Context) error {
		factory.StartWithContext(ctx)
		<-ctx.Done()
		return nil
	}
}

// newRecorder returns an event recorder and the member that sends its events, which must start
// before the recorder's users.
func newRecorder(client kubernetes.Interface, source, node string) (record.EventRecorder, component.Member) {
	broadcaster := record.NewBroadcaster()
	send := component.Func(func(ctx context.Context) error {
		defer broadcaster.Shutdown()
		broadcaster.StartRecordingToSink(&typedcorev1.EventSinkImpl{Interface: client.CoreV1().Events("")})
		<-ctx.Done()
		return nil
	})
	return broadcaster.NewRecorder(scheme.Scheme, corev1.EventSource{Component: source, Host: node}),
		component.Member{Name: source + " events", Component: send, Background: true}
}
