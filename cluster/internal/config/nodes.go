package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// NodeSpec is a further node on this host: an agent in a network namespace.
type NodeSpec struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels,omitempty"`
	Taints []corev1.Taint    `json:"taints,omitempty"`
	// Addresses on the link that joins the nodes, one of each of NodeSubnets; skiff chooses them.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// Leaving nodes have been drained and are being taken away; whoever comes next goes on with it.
	Leaving bool `json:"leaving,omitempty"`
}

// FurtherNode is what a further node needs to know.
func (c *Config) FurtherNode(s NodeSpec) *NodeConfig {
	n := c.Node()
	n.NodeName, n.NodeIPs, n.Labels, n.Taints = s.Name, s.Addresses, ownLabels(s.Labels), s.Taints
	n.Server = "https://" + netip.AddrPortFrom(c.NodeIPs[0], c.APIPort).String()
	n.CgroupRoot += "/nodes/" + s.Name
	n.PartOf, n.RuntimeEndpoint = c.ID, "" // a runtime of others knows no namespace of ours
	return n
}

// Spec finds a further node; nil: there is none of that name.
func (c *Config) Spec(name string) *NodeSpec {
	for i := range c.Nodes {
		if c.Nodes[i].Name == name {
			return &c.Nodes[i]
		}
	}
	return nil
}

// Staying are the further nodes that are not being taken away.
func (c *Config) Staying() []NodeSpec {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(s NodeSpec) bool { return s.Leaving })
}

// RuntimeSockets are the CRI sockets of the cluster's nodes on this host, by node.
func (c *Config) RuntimeSockets(p Paths) map[string]string {
	out := map[string]string{c.NodeName: strings.TrimPrefix(c.Node().RuntimeSocket(p), "unix://")}
	for _, s := range c.Staying() {
		out[s.Name] = strings.TrimPrefix(c.FurtherNode(s).RuntimeSocket(p.NodeDir(s.Name)), "unix://")
	}
	return out
}

// ValidateNode refuses labels and taints that the API server would not take.
func ValidateNode(labels map[string]string, taints []corev1.Taint) error {
	for k, v := range labels {
		if errs := validation.IsQualifiedName(k); len(errs) > 0 {
			return fmt.Errorf("label %q: %s", k, strings.Join(errs, "; "))
		}
		if errs := validation.IsValidLabelValue(v); len(errs) > 0 {
			return fmt.Errorf("label %s=%q: %s", k, v, strings.Join(errs, "; "))
		}
	}
	effects := []corev1.TaintEffect{corev1.TaintEffectNoSchedule, corev1.TaintEffectPreferNoSchedule, corev1.TaintEffectNoExecute}
	for i, t := range taints {
		if errs := validation.IsQualifiedName(t.Key); len(errs) > 0 {
			return fmt.Errorf("taint %q: %s", t.Key, strings.Join(errs, "; "))
		}
		if errs := validation.IsValidLabelValue(t.Value); len(errs) > 0 {
			return fmt.Errorf("taint %s=%q: %s", t.Key, t.Value, strings.Join(errs, "; "))
		}
		if !slices.Contains(effects, t.Effect) {
			return fmt.Errorf("taint %s: effect %q is not one of %q", t.Key, t.Effect, effects)
		}
		if slices.ContainsFunc(taints[:i], func(o corev1.Taint) bool { return o.MatchTaint(&t) }) {
			return fmt.Errorf("taint %s: given twice with effect %s", t.Key, t.Effect)
		}
	}
	return nil
}

// ownDomains are those of Kubernetes' own labels that a kubelet may give its node.
var ownDomains = []string{"topology.kubernetes.io", "node.kubernetes.io", "kubelet.kubernetes.io"}

// OwnLabel tells whether a kubelet may give its node a label.
func OwnLabel(key string) bool {
	domain, _, qualified := strings.Cut(key, "/")
	if !qualified || slices.Contains(ownDomains, domain) {
		return true
	}
	return domain != "kubernetes.io" && domain != "k8s.io" && !strings.HasSuffix(domain, ".kubernetes.io") && !strings.HasSuffix(domain, ".k8s.io")
}

// ownLabels are those that the node registers with.
func ownLabels(labels map[string]string) map[string]string {
	out := map[string]string{}
	for k, v := range labels {
		if OwnLabel(k) {
			out[k] = v
		}
	}
	return out
}
