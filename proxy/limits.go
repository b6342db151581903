package proxy

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

// A Service's rules grow with the product of its ports, addresses and endpoints, so a few small
// objects can describe more than any kernel holds. These limits apply to one Service.
const (
	maxEntries = 250_000
	// maxSourceEntries is lower because the kernel inserts ranges in quadratic time.
	maxSourceEntries = 20_000
)

// checkSize rejects a Service that is too large to program, in time linear in its objects' size.
// maxEndpoints, unless 0, limits the sum of all ports' endpoints.
func checkSize(svc *corev1.Service, slices []*discoveryv1.EndpointSlice, maxEndpoints int) error {
	if skip(svc) {
		return nil
	}
	balancers := int64(len(svc.Status.LoadBalancer.Ingress))
	var entries, endpoints int64
	slicesOf := slicesByPort(svc, slices)
	for i := range svc.Spec.Ports {
		sp := &svc.Spec.Ports[i]
		var n int64
		for _, s := range slicesOf(sp) {
			if _, ok := slicePort(s, sp); ok {
				n += int64(len(s.Endpoints))
			}
		}
		addresses := 1 + int64(len(svc.Spec.ExternalIPs)) + balancers
		if sp.NodePort != 0 {
			addresses++
		}
		entries += addresses * max(n, 1)
		endpoints += n
	}
	if entries > maxEntries {
		return fmt.Errorf("ports x addresses x endpoints is %d, above the limit of %d; split the Service", entries, maxEntries)
	}
	if maxEndpoints > 0 && endpoints > int64(maxEndpoints) {
		return fmt.Errorf("ports x endpoints is %d, above this proxy mode's limit of %d; split the Service or use the nftables mode", endpoints, maxEndpoints)
	}
	ranges := int64(len(svc.Spec.LoadBalancerSourceRanges))
	if n := int64(len(svc.Spec.Ports)) * balancers * (ranges + balancers); ranges > 0 && n > maxSourceEntries {
		return fmt.Errorf("ports x load balancer addresses x source ranges is %d, above the limit of %d; merge the ranges or split the Service", n, maxSourceEntries)
	}
	return nil
}

// slicesByPort returns a function that lists the slices which may serve a port. For a Service with
// many ports it builds an index, which avoids comparing each with every port of every slice.
func slicesByPort(svc *corev1.Service, all []*discoveryv1.EndpointSlice) func(*corev1.ServicePort) []*discoveryv1.EndpointSlice {
	const few = 32
	if len(svc.Spec.Ports) <= few {
		return func(*corev1.ServicePort) []*discoveryv1.EndpointSlice { return all }
	}
	type place struct{ slice, port int }
	index := map[string][]place{}
	for i, s := range all {
		for j, p := range s.Ports {
			if p.Name != nil { // only a Service's sole port may be unnamed
				index[*p.Name] = append(index[*p.Name], place{i, j})
			}
		}
	}
	return func(sp *corev1.ServicePort) (out []*discoveryv1.EndpointSlice) {
		for _, at := range index[sp.Name] {
			s := all[at.slice]
			out = append(out, &discoveryv1.EndpointSlice{AddressType: s.AddressType, Endpoints: s.Endpoints, Ports: s.Ports[at.port : at.port+1]})
		}
		return out
	}
}
