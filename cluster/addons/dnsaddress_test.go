package addons

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

// The API rejects a whole EndpointSlice for one special address.
func TestSpecialAddressesAreLeftOut(t *testing.T) {
	for address, want := range map[string]bool{"10.0.0.1": true, "127.0.0.1": false, "169.254.0.1": false, "224.0.0.1": false, "0.0.0.0": false} {
		n := &corev1.Node{Spec: corev1.NodeSpec{PodCIDRs: []string{address + "/32"}}}
		n.Annotations = map[string]string{DNSAnnotation: address}
		if got := endpointOf(n, discoveryv1.AddressTypeIPv4) != nil; got != want {
			t.Errorf("%s is an endpoint: %t, want %t", address, got, want)
		}
	}
}
