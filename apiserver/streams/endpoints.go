package streams

import (
	"math/rand/v2"
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"
)

// podEndpoint picks a random ready endpoint of the named port, preferring one address type.
// Anyone who may write EndpointSlices can list any address, so only the address of the pod that
// the endpoint refers to, in the slice's own namespace, is eligible. pod returns nil if there is
// no such pod.
func podEndpoint(list []*discoveryv1.EndpointSlice, port string, prefer discoveryv1.AddressType, pod func(name string) *corev1.Pod) (string, bool) {
	for _, preferred := range []bool{true, false} {
		for _, i := range rand.Perm(len(list)) {
			slice := list[i]
			at := slices.IndexFunc(slice.Ports, func(p discoveryv1.EndpointPort) bool { return p.Port != nil && ptr.Deref(p.Name, "") == port })
			if at < 0 || (slice.AddressType == prefer) != preferred {
				continue
			}
			for _, j := range rand.Perm(len(slice.Endpoints)) {
				e := &slice.Endpoints[j]
				if !ptr.Deref(e.Conditions.Ready, true) || len(e.Addresses) == 0 || e.TargetRef == nil || e.TargetRef.Namespace != slice.Namespace {
					continue
				}
				if p := pod(e.TargetRef.Name); p != nil && slices.Contains(p.Status.PodIPs, corev1.PodIP{IP: e.Addresses[0]}) {
					return net.JoinHostPort(e.Addresses[0], strconv.Itoa(int(*slice.Ports[at].Port))), true
				}
			}
		}
	}
	return "", false
}
