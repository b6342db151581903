package policy

import (
	"fmt"
	"math/big"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/tools/record"
)

func syncedEnforcer(t *testing.T) *Enforcer {
	t.Helper()
	e := newEnforcer(t)
	must(t, e.pods.Replace(nil, ""))
	must(t, e.namespaces.Replace(nil, ""))
	must(t, e.policies.Replace(nil, ""))
	return e
}

func podOn(node, namespace, podName string, addrs ...netip.Addr) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: podName, UID: "uid"}, Spec: corev1.PodSpec{NodeName: node}}
	for _, a := range addrs {
		p.Status.PodIPs = append(p.Status.PodIPs, corev1.PodIP{IP: a.String()})
	}
	return p
}

// TestOnePolicyAffectsOnlyItsPods has policies that allow port 80 in namespaces x and y, and one in
// x that allows port 81 besides whatever makes it hard to program.
func TestOnePolicyAffectsOnlyItsPods(t *testing.T) {
	hosts := newWorld(t, 1).addrs[:3]
	probe := newProbe(newLab(t, "isolation", hosts))
	e, events := syncedEnforcer(t), record.NewFakeRecorder(10)
	e.cfg.Recorder = events
	for i, namespace := range []string{"x", "y"} {
		must(t, e.pods.Update(podOn(thisNode, namespace, "web", hosts[i][:]...)))
		p := policyOf(t, "{podSelector: {}, ingress: [{ports: [{port: 80}]}]}")
		p.Namespace = namespace
		must(t, e.policies.Update(p))
	}
	numbered := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{172, byte(i >> 16), byte(i >> 8), byte(i)}) }
	for i := range 600 {
		must(t, e.pods.Update(podOn("elsewhere", "x", fmt.Sprint("p", i), numbered(i))))
	}
	type (
		ingressRule = networkingv1.NetworkPolicyIngressRule
		peers       = []networkingv1.NetworkPolicyPeer
		portList    = []networkingv1.NetworkPolicyPort
	)
	addressAndPort := func(i int) ingressRule {
		return ingressRule{From: peers{{IPBlock: &networkingv1.IPBlock{CIDR: numbered(i).String() + "/32"}}}, Ports: portList{{Port: new(intstr.FromInt(i + 1))}}}
	}
	selector := func(op metav1.LabelSelectorOperator) func(int) ingressRule {
		return func(i int) ingressRule {
			return ingressRule{From: peers{{PodSelector: &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: fmt.Sprint("k", i), Operator: op}}}}}}
		}
	}
	enforced := func(port81 bool) {
		t.Helper()
		var packets []packet
		for _, port := range []uint16{82, 81, 80} {
			for i := range 4 {
				packets = append(packets, packet{hosts[2][i%2], hosts[i/2][i%2], corev1.ProtocolTCP, port})
			}
		}
		probe.send(packets, func(k packet) bool {
			return k.port == 80 || k.port == 81 && port81 && (k.to == hosts[0][0] || k.to == hosts[0][1])
		})
	}
	for _, test := range []struct {
		name    string
		rules   int
		rule    func(int) ingressRule
		warning string
	}{
		{"many addresses", 2000, addressAndPort, ""},
		{"over the budget", 5000, selector(metav1.LabelSelectorOpExists), "firewall entries"},
		{"many selectors", 500, selector(metav1.LabelSelectorOpExists), ""},
		{"too many peers", 500, selector(metav1.LabelSelectorOpDoesNotExist), "selectors match more than"},
		{"rejected by the kernel", 1, func(int) ingressRule {
			return ingressRule{Ports: portList{{Port: new(intstr.FromInt(1))}, {Port: new(intstr.FromInt(900)), EndPort: new(int32(800))}}}
		}, "cannot be loaded"},
		{"corrected", 1, addressAndPort, ""},
	} {
		t.Log(test.name)
		p := policyOf(t, "{podSelector: {}, ingress: [{ports: [{port: 81}]}]}")
		p.Name = "hard"
		for i := range test.rules {
			p.Spec.Ingress = append(p.Spec.Ingress, test.rule(i))
		}
		must(t, e.policies.Update(p))
		must(t, e.sync())
		must(t, e.sync())
		enforced(test.warning == "")
		if test.warning != "" && (len(events.Events) == 0 || !strings.Contains(<-events.Events, test.warning)) || len(events.Events) > 0 {
			t.Fatalf("want exactly the warning %q", test.warning)
		}
		probe.run("nft", "add table other; delete table other")
		if repaired, err := e.repair(); repaired || err != nil {
			t.Fatalf("an intact table was repaired: %v", err)
		}
	}

	t.Log("the state after a panic")
	e.resetState()
	must(t, e.sync())
	enforced(true)

	t.Log("a flush, and one after a restart without the API server")
	probe.run("nft", "flush ruleset")
	_, err := e.repair()
	must(t, err)
	must(t, e.sync())
	enforced(true)
	e = newEnforcer(t)
	e.inherit()
	probe.run("nft", "flush ruleset")
	_, err = e.repair()
	must(t, err)
	enforced(true)
}

func TestRestartKeepsPodsWithoutStatusIsolated(t *testing.T) {
	dir, e := t.TempDir(), syncedEnforcer(t)
	attached := func(id string) bool { return id == "live" }
	live, stale := netip.MustParseAddr("10.244.0.5"), netip.MustParseAddr("10.244.0.6")
	must(t, e.Resume(dir, attached))
	must(t, e.Admit(t.Context(), "live", "x", "web", "uid", []netip.Addr{live}))
	must(t, e.Admit(t.Context(), "stale", "x", "old", "uid", []netip.Addr{stale}))
	e = syncedEnforcer(t)
	must(t, e.Resume(dir, attached))
	must(t, e.pods.Update(podOn(thisNode, "x", "web")))
	must(t, e.policies.Update(policyOf(t, "{podSelector: {}}")))
	if got := e.decided()[ingress]; len(got) != 1 || got[live] == nil {
		t.Errorf("isolated %v, want only %s", got, live)
	}
}

func TestDifferentSelectorsDoNotShareASet(t *testing.T) {
	const peer = "{namespaceSelector: {matchExpressions: [{key: %s, operator: Exists}]}, podSelector: {matchLabels: {%s: v}}}"
	r, err := read(policyOf(t, fmt.Sprintf("{podSelector: {}, ingress: [{from: ["+peer+", "+peer+"]}]}", "a/b", "c", "a", "b/c")))
	if must(t, err); len(r.groups) != 2 {
		t.Errorf("%d sets, want 2", len(r.groups))
	}
}

func TestPrefixCount(t *testing.T) {
	for _, c := range [][3]int64{{5, 5, 1}, {0, 255, 1}, {256, 511, 1}, {1, 254, 14}, {3, 8, 3}} {
		if got := prefixCount(big.NewInt(c[0]), big.NewInt(c[1])); int64(got) != c[2] {
			t.Errorf("%d-%d: %d prefixes, want %d", c[0], c[1], got, c[2])
		}
	}
}
