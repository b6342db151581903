package cloud_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	cloudprovider "k8s.io/cloud-provider"

	"github.com/skiff-k8s/skiff/cloud"
	"github.com/skiff-k8s/skiff/cloud/metrics"
	"github.com/skiff-k8s/skiff/controllers/controllertest"
)

type panickingProvider struct{ *provider }

func (p panickingProvider) InstancesV2() (cloudprovider.InstancesV2, bool) { return p, true }

func (panickingProvider) InstanceMetadata(context.Context, *corev1.Node) (*cloudprovider.InstanceMetadata, error) {
	panic("bad metadata")
}

func (panickingProvider) InstanceExists(_ context.Context, n *corev1.Node) (bool, error) {
	if n.Name == "bad" {
		panic("bad instance")
	}
	return false, nil
}

func TestProviderPanicStaysWithItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := controllertest.New(t, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "bad"}}, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "gone"}})
		counts := metrics.New()
		m, err := cloud.New(cloud.Config{Provider: panickingProvider{&provider{}}, Clients: cloud.Clients{Kubernetes: e.Client},
			Informers: informers.NewSharedInformerFactory(e.Client, 0), Metrics: counts, Logger: e.Logger})
		if err != nil {
			t.Fatal(err)
		}
		e.Start(m)
		nodes, err := e.Client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
		if err != nil || len(nodes.Items) != 1 || nodes.Items[0].Name != "bad" {
			t.Errorf("remaining nodes: %v, %v", nodes, err)
		}
		var text strings.Builder
		if err := counts.Write(&text); err != nil || !strings.Contains(text.String(), `{operation="instance_exists",result="instance_not_found"} 1`) {
			t.Errorf("metrics: %s, %v", &text, err)
		}
	})
}
