package csr

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// controlPlaneLabel can be trusted because NodeRestriction keeps a node from setting it.
const controlPlaneLabel = "node-role.kubernetes.io/control-plane"

// APIServer is what the approvers cannot learn from the API about the API server's identity.
type APIServer struct {
	// Names and IPs are those in its serving certificate.
	Names []string
	IPs   []netip.Addr
	// NodeName and NodeIPs are those of the node on the same host, which shares them.
	NodeName string
	NodeIPs  []netip.Addr
}

func (a APIServer) runsOn(n *corev1.Node) bool {
	_, labeled := n.Labels[controlPlaneLabel]
	return labeled || n.Name == a.NodeName
}

// owners records who owns which name and address. A node writes its own status, so an address
// there is only a claim.
type owners struct {
	api APIServer
	// endpoints are the addresses of the running API servers.
	endpoints    []netip.Addr
	serviceCIDRs []netip.Prefix
	nodes        []*corev1.Node
}

// maxNames bounds the work for one request.
const maxNames = 64

// check reports why node may not have a serving certificate for the names in r.
func (o owners) check(r *x509.CertificateRequest, node *corev1.Node) error {
	if n := len(r.DNSNames) + len(r.IPAddresses); n > maxNames {
		return fmt.Errorf("it has %d names and addresses; the limit is %d", n, maxNames)
	}
	for _, name := range r.DNSNames {
		if reason := o.nameConflict(name, node); reason != "" {
			return fmt.Errorf("name %.253q %s", name, reason)
		}
	}
	for _, raw := range r.IPAddresses {
		ip, _ := netip.AddrFromSlice(raw) // no node lists an invalid address
		if reason := o.addressConflict(ip.Unmap(), node); reason != "" {
			return fmt.Errorf("address %s %s", raw, reason)
		}
	}
	return nil
}

func (o owners) nameConflict(name string, node *corev1.Node) string {
	name = canonical(name)
	own := name == node.Name
	if own && o.api.runsOn(node) {
		return ""
	}
	if ip, err := netip.ParseAddr(name); err == nil { // some clients match addresses against DNS names
		return o.addressConflict(ip.Unmap(), node)
	}
	labels := strings.Split(name, ".")
	switch {
	case len(validation.IsDNS1123Subdomain(name)) > 0:
		return "is not a valid host name"
	case name == "kubernetes", name == "kubernetes.default", labels[len(labels)-1] == "localhost",
		slices.ContainsFunc(o.api.Names, func(pattern string) bool { return matches(pattern, name) }):
		return "belongs to the API server"
	case len(labels) > 2 && slices.Contains(labels[2:], "svc"):
		return "belongs to a Service"
	case own:
		return ""
	case !listsName(node, name):
		return "is not in the node's status"
	case !strings.HasPrefix(name, node.Name+".") && !strings.HasPrefix(node.Name, name+"."):
		return "is not the node's name, with or without a domain"
	}
	for _, other := range o.nodes {
		if other.Name != node.Name && (other.Name == name || listsName(other, name)) {
			return "is also used by node " + other.Name
		}
	}
	return ""
}

func (o owners) addressConflict(ip netip.Addr, node *corev1.Node) string {
	switch {
	case !listsAddress(node, ip):
		return "is not in the node's status"
	case slices.Contains(o.api.NodeIPs, ip) && (node.Name == o.api.NodeName || ip.IsLoopback()):
		return "" // a cluster that is configured on loopback has all its nodes on this host
	case !ip.IsGlobalUnicast():
		return "is a loopback, link-local, multicast or unspecified address"
	case slices.ContainsFunc(o.serviceCIDRs, func(p netip.Prefix) bool { return p.Contains(ip) }):
		return "belongs to a Service"
	}
	endpoint := slices.Contains(o.endpoints, ip)
	peer := endpoint && o.api.runsOn(node) && node.Name != o.api.NodeName
	if slices.Contains(o.api.NodeIPs, ip) || !peer && (endpoint || slices.Contains(o.api.IPs, ip)) {
		return "belongs to the API server"
	}
	for _, other := range o.nodes {
		if other.Name != node.Name && (listsAddress(other, ip) || inPodCIDR(other, ip)) {
			return "is also used by node " + other.Name
		}
	}
	return ""
}

// canonical is a host name as TLS clients compare it.
func canonical(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// matches reports whether a certificate for pattern, which may be a wildcard, covers name.
func matches(pattern, name string) bool {
	pattern = canonical(pattern)
	_, domain, _ := strings.Cut(name, ".")
	return pattern == name || pattern == "*."+domain
}

func listsName(n *corev1.Node, name string) bool {
	return slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return canonical(a.Address) == name })
}

func listsAddress(n *corev1.Node, ip netip.Addr) bool {
	return slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool {
		listed, err := netip.ParseAddr(a.Address)
		return err == nil && listed.Unmap() == ip
	})
}

func inPodCIDR(n *corev1.Node, ip netip.Addr) bool {
	return slices.ContainsFunc(n.Spec.PodCIDRs, func(cidr string) bool {
		p, err := netip.ParsePrefix(cidr)
		return err == nil && p.Contains(ip)
	})
}
