package csr

import (
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/skiff-k8s/skiff/controllers/controllertest"
)

func nodeWith(name, address string) *corev1.Node {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Address: address}}}}
	if name == "second" {
		n.Labels = map[string]string{controlPlaneLabel: ""}
	}
	return n
}

func TestNodeCannotClaimForeignNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := nodeWith("other", "192.0.2.20")
		other.Spec.PodCIDRs = []string{"10.244.1.0/24"}
		e := controllertest.New(t, other, nodeWith("worker.b.test", "192.0.2.21"),
			&networkingv1.ServiceCIDR{ObjectMeta: metav1.ObjectMeta{Name: "kubernetes"}, Spec: networkingv1.ServiceCIDRSpec{CIDRs: []string{"10.96.0.0/16"}}},
			&discoveryv1.EndpointSlice{
				ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "kubernetes", Labels: map[string]string{discoveryv1.LabelServiceName: "kubernetes"}},
				Endpoints:  []discoveryv1.Endpoint{{Addresses: []string{"192.0.2.1"}}, {Addresses: []string{"192.0.2.2"}}},
			},
			&corev1.ConfigMap{
				ObjectMeta: metav1.ObjectMeta{Namespace: "kube-public", Name: "cluster-info"},
				Data:       map[string]string{"kubeconfig": `clusters: [{name: "", cluster: {server: "https://192.0.2.100:6443"}}]`},
			})
		first := netip.MustParseAddr("192.0.2.1")
		a, err := NewServingApproverFor(e.Config, APIServer{
			Names: []string{"first", "API.test.", "*.lb.test"}, IPs: []netip.Addr{first, netip.MustParseAddr("192.0.2.99")},
			NodeName: "first", NodeIPs: []netip.Addr{first},
		})
		if err != nil {
			t.Fatal(err)
		}
		e.Start(a)
		e.Settle()
		o, err := a.owners()
		if err != nil {
			t.Fatal(err)
		}
		claims := strings.Fields(`kubernetes kubernetes.default KUBERNETES.default.svc. kubernetes.default.svc.cluster.local worker.ns.svc
			localhost worker.localhost api.test worker.lb.test *.test worker.*.test other Other. worker.b.test unrelated.test
			10.96.0.1 10.96.3.4 ::ffff:10.96.0.1 127.0.0.1 ::1 0.0.0.0 192.0.2.99 192.0.2.100 192.0.2.20 10.244.1.1
			first 192.0.2.1 second 192.0.2.2 worker worker.a.test`)
		for node, own := range map[string][]string{
			"first": {"first", "192.0.2.1"}, "second": {"second", "192.0.2.2"}, "worker": {"worker", "worker.a.test"},
			"kubernetes": nil, "api.test": nil, "10.96.0.1": nil,
		} {
			for _, claim := range claims {
				r := &x509.CertificateRequest{DNSNames: []string{claim}}
				if ip := net.ParseIP(claim); ip != nil && claim != node {
					r = &x509.CertificateRequest{IPAddresses: []net.IP{ip}}
				}
				if err := o.check(r, nodeWith(node, claim)); (err == nil) != slices.Contains(own, claim) {
					t.Errorf("node %s claims %s: %v", node, claim, err)
				}
			}
		}
	})
}

func TestClientCertificateOfAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		live, lost := nodeWith("live", ""), nodeWith("lost", "")
		live.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		lost.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
		e := controllertest.New(t, live, lost, nodeWith("first", ""), nodeWith("second", ""))
		a, err := NewApproverFor(e.Config, APIServer{NodeName: "first"})
		if err != nil {
			t.Fatal(err)
		}
		e.Start(a)
		e.Settle()
		for user, allowed := range map[string][]string{"system:bootstrap:abc": {"new", "lost"}, "system:node:live": {"live"}} {
			c := &certificatesv1.CertificateSigningRequest{Spec: certificatesv1.CertificateSigningRequestSpec{Username: user}}
			for _, node := range []string{"new", "lost", "live", "first", "second"} {
				if reason := a.takeover(c, nodePrefix+node); (reason == "") != slices.Contains(allowed, node) {
					t.Errorf("%s requests the identity of %s: %q", user, node, reason)
				}
			}
		}
	})
}
