package config

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// NodeConfig is what one node process needs to know. The first node of a cluster derives
// it from cluster.json, a node that joined keeps it in its data directory.
type NodeConfig struct {
	// ClusterID tells clusters apart; it is in the names of what the node makes in the kernel.
	ClusterID string `json:"clusterID"`
	NodeName  string `json:"nodeName"`
	// NodeIPs are the node's addresses, the primary one first: one, or one of each family.
	NodeIPs []netip.Addr `json:"nodeIPs"`
	// Server is the URL of the API server.
	Server      string `json:"server"`
	KubeletPort uint16 `json:"kubeletPort"`
	// PodCIDRs and ServiceCIDRs are those of the whole cluster, one or one of each family.
	PodCIDRs     []netip.Prefix `json:"podCIDRs"`
	ServiceCIDRs []netip.Prefix `json:"serviceCIDRs"`
	// PodNetwork is how pods are connected.
	PodNetwork PodNetworkConfig `json:"podNetwork,omitzero"`
	// DNS are the addresses that pods are given as their resolvers.
	DNS    []netip.Addr `json:"dns"`
	Domain string       `json:"domain"`
	// Bridge is the name of the pod network's bridge, and begins the names of the node's tables.
	Bridge string `json:"bridge"`
	// CgroupRoot is the parent of all cgroups that the node makes.
	CgroupRoot string `json:"cgroupRoot"`
	// PlainHTTPRegistries are registry hosts to pull from without TLS.
	PlainHTTPRegistries []string `json:"plainHTTPRegistries,omitempty"`
	// Registries says how registries are reached; nil: as they call themselves.
	Registries *Registries `json:"registries,omitempty"`
	// Without are the node's components that others run.
	Without []string `json:"without,omitempty"`
	// Labels and Taints are those that the node registers with.
	Labels map[string]string `json:"labels,omitempty"`
	Taints []corev1.Taint    `json:"taints,omitempty"`
	// Capacity is the node's share of the machine; nil: all of it.
	Capacity corev1.ResourceList `json:"capacity,omitempty"`
	// RuntimeEndpoint is the CRI socket (unix:///…) of a runtime that others run; empty: the built-in one.
	RuntimeEndpoint string `json:"runtimeEndpoint,omitempty"`
	// PartOf is the id of the cluster on this host that the node is a further node of: it lives in
	// a network namespace, which goes with the node. Empty: the node has the host's.
	PartOf string `json:"partOf,omitempty"`

	// Settings holds the settings that have no field of their own.
	Settings Saved `json:"settings,omitempty"`
	// Synced holds the cluster-wide settings as this machine last published or inherited them.
	Synced Saved `json:"synced,omitempty"`
}

// Node is the first node of the cluster.
func (c *Config) Node() *NodeConfig {
	return &NodeConfig{
		ClusterID: c.ID, NodeName: c.NodeName, NodeIPs: c.NodeIPs,
		Server: c.Server(), KubeletPort: c.KubeletPort,
		PodCIDRs: c.PodCIDRs, ServiceCIDRs: c.ServiceCIDRs,
		DNS: []netip.Addr{c.ServiceIP(DNSServiceIndex)}, Domain: c.Domain,
		Bridge: c.Bridge, CgroupRoot: cmp.Or(c.CgroupRoot, "/skiff-"+c.ID[:8]),
		RuntimeEndpoint: c.RuntimeEndpoint, PlainHTTPRegistries: c.PlainHTTPRegistries, Registries: c.Registries, Without: c.Without, PodNetwork: c.PodNetwork,
		Labels: ownLabels(c.Labels), Taints: c.Taints, Settings: c.Settings,
	}
}

// Lacks says whether others run a component of the node.
func (n *NodeConfig) Lacks(component string) bool { return slices.Contains(n.Without, component) }

// RuntimeSocket is the CRI socket that the kubelet uses.
func (n *NodeConfig) RuntimeSocket(p Paths) string {
	if n.RuntimeEndpoint != "" {
		return n.RuntimeEndpoint
	}
	return "unix://" + p.CRISocket()
}

// AsConfig returns the node's settings in the form that package settings works on.
func (n *NodeConfig) AsConfig() *Config {
	return &Config{
		NodeName: n.NodeName, NodeIPs: n.NodeIPs, KubeletPort: n.KubeletPort, Labels: n.Labels, Taints: n.Taints,
		PodCIDRs: n.PodCIDRs, ServiceCIDRs: n.ServiceCIDRs, PodNetwork: n.PodNetwork, Without: n.Without,
		CgroupRoot: n.CgroupRoot, RuntimeEndpoint: n.RuntimeEndpoint, PlainHTTPRegistries: n.PlainHTTPRegistries, Registries: n.Registries,
		Settings: n.Settings, Synced: n.Synced,
	}
}

// Update lets change edit the settings that an agent has, and keeps the result if it succeeds.
func (n *NodeConfig) Update(change func(*Config) error) error {
	c := n.AsConfig()
	if err := change(c); err != nil {
		return err
	}
	n.NodeName, n.NodeIPs, n.KubeletPort, n.Labels, n.Taints = c.NodeName, c.NodeIPs, c.KubeletPort, c.Labels, c.Taints
	n.CgroupRoot, n.RuntimeEndpoint, n.PlainHTTPRegistries, n.Registries = c.CgroupRoot, c.RuntimeEndpoint, c.PlainHTTPRegistries, c.Registries
	n.PodNetwork, n.Settings, n.Synced = c.PodNetwork, c.Settings, c.Synced
	return nil
}
