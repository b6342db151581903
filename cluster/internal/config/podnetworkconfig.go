package config

import (
	"github.com/skiff-k8s/skiff/network/routes"
)

// PodNetworkConfig is how pods are connected.
type PodNetworkConfig struct {
	// Mode says how other nodes are reached: "" by routes where they are on one link and by VXLAN
	// elsewhere, "vxlan" always so, "routes" never.
	Mode routes.Mode `json:"mode,omitempty"`
	// VXLANPort is a UDP port, VNI the number of the VXLAN network; 0 is the default. All nodes of a
	// cluster need the same.
	VXLANPort uint16 `json:"vxlanPort,omitempty"`
	VNI       uint32 `json:"vni,omitempty"`
	// CNIConfDir is where CNI configurations are waited for, that then make the pod network. Without
	// it they are looked for in the data directory (cni/net.d), and the bridge serves until there is one.
	CNIConfDir string `json:"cniConfDir,omitempty"`
	// CNIBinDirs are where CNI plugins are; none: /opt/cni/bin and /usr/lib/cni.
	CNIBinDirs []string `json:"cniBinDirs,omitempty"`
	// NoPolicy leaves NetworkPolicies to others.
	NoPolicy bool `json:"noPolicy,omitempty"`
	// ProxyMode is what Services are programmed by; none: nftables.
	ProxyMode ProxyMode `json:"proxyMode,omitempty"`
}

// DefaultVXLANPort is the UDP port unless another is set.
const DefaultVXLANPort = routes.DefaultPort

// PodNetworkChange is what flags say of a pod network; nil fields leave it as it is.
type PodNetworkChange struct {
	Mode       *string // auto, or as in PodNetworkConfig
	VXLANPort  *uint16
	CNIConfDir *string
	CNIBinDirs []string
	Policy     *bool // whether NetworkPolicies are enforced
	ProxyMode  *string
}
