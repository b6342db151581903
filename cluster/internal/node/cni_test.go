package node

import (
	"reflect"
	"strings"
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/skiff-k8s/skiff/containers"
	"github.com/skiff-k8s/skiff/network/cni"
)

func TestCNISandbox(t *testing.T) {
	s := containers.Sandbox{
		ID: "id", Namespace: "ns", Name: "pod", UID: "uid", NetNSPath: "/ns",
		PortMappings: []*runtimeapi.PortMapping{
			{ContainerPort: 8080},
			{ContainerPort: 53, HostPort: 5353, Protocol: runtimeapi.Protocol_UDP, HostIp: "192.0.2.1"},
		},
		Annotations: map[string]string{ingressBandwidth: "10M", "other": "x"},
		DNS:         &runtimeapi.DNSConfig{Servers: []string{"10.96.0.10"}, Searches: []string{"cluster.local"}, Options: []string{"ndots:5"}},
	}
	got, err := cniSandbox(s)
	want := cni.Sandbox{
		ID: "id", Namespace: "ns", Name: "pod", UID: "uid", NetNS: "/ns", Ingress: 10_000_000,
		Ports: []cni.Port{{HostPort: 5353, ContainerPort: 53, Protocol: "udp", HostIP: "192.0.2.1"}},
		DNS:   cni.DNS{Servers: []string{"10.96.0.10"}, Searches: []string{"cluster.local"}, Options: []string{"ndots:5"}},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	for _, bad := range []string{"", "fast", "999", "2P", "-1M"} {
		s.Annotations = map[string]string{egressBandwidth: bad}
		if _, err := cniSandbox(s); err == nil || !strings.Contains(err.Error(), egressBandwidth) {
			t.Errorf("%q: error is %v, want the annotation's name", bad, err)
		}
	}
}

func TestHugeBandwidthExponentIsRejected(t *testing.T) {
	if _, err := bandwidth(map[string]string{ingressBandwidth: "1e-999999999"}, ingressBandwidth); err == nil {
		t.Error("accepted")
	}
}
