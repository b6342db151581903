package config

import (
	"fmt"
	"slices"
	"strings"
)

// ProxyMode is what a proxy programs Services by.
type ProxyMode string

// The modes, as upstream names them.
const (
	ProxyNFTables ProxyMode = "nftables"
	ProxyIPTables ProxyMode = "iptables"
	ProxyIPVS     ProxyMode = "ipvs"
)

var ProxyModes = []ProxyMode{ProxyNFTables, ProxyIPTables, ProxyIPVS}

// ParseProxyMode reads a mode; none is nftables.
func ParseProxyMode(s string) (ProxyMode, error) {
	if s == "" {
		return ProxyNFTables, nil
	}
	if m := ProxyMode(s); slices.Contains(ProxyModes, m) {
		return m, nil
	}
	names := make([]string, len(ProxyModes))
	for i, m := range ProxyModes {
		names[i] = string(m)
	}
	return "", fmt.Errorf("unknown proxy mode %q (supported: %s)", s, strings.Join(names, ", "))
}

// EffectiveProxyMode is that of the node's proxy.
func (c PodNetworkConfig) EffectiveProxyMode() ProxyMode {
	if c.ProxyMode == "" {
		return ProxyNFTables
	}
	return c.ProxyMode
}

// OtherProxyModes are all but one: what a proxy that runs alone takes away, as upstream's does.
func OtherProxyModes(m ProxyMode) []ProxyMode {
	return slices.DeleteFunc(slices.Clone(ProxyModes), func(o ProxyMode) bool { return o == m })
}
