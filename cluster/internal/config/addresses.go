package config

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/skiff-k8s/skiff/host/netlink"
)

// HostAddress is this host's address: the one that packets leave by.
func HostAddress() (netip.Addr, error) {
	a, err := netlink.DefaultAddress()
	if err != nil {
		return a, fmt.Errorf("find this host's address: %w", err)
	}
	return a, nil
}

// ServiceIP is the n-th address of the primary service CIDR: 1 is the API server's, 10 DNS's.
func (c *Config) ServiceIP(n int) netip.Addr { return nthAddress(c.ServiceCIDRs[0], n) }

// ServiceIPs are the n-th addresses of all service CIDRs.
func (c *Config) ServiceIPs(n int) []netip.Addr {
	var out []netip.Addr
	for _, p := range c.ServiceCIDRs {
		out = append(out, nthAddress(p, n))
	}
	return out
}

func nthAddress(p netip.Prefix, n int) netip.Addr {
	a := p.Masked().Addr()
	for range n {
		a = a.Next()
	}
	return a
}

// Server is the API server's address as processes of this host use it.
func (c *Config) Server() string {
	return "https://" + netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), c.APIPort).String()
}

// Advertise is the address by which other machines reach the API server.
func (c *Config) Advertise() netip.Addr {
	if c.AdvertiseAddress.IsValid() {
		return c.AdvertiseAddress
	}
	return c.NodeIPs[0]
}

// PublicServer is the API server's URL as other machines use it.
func (c *Config) PublicServer() string {
	if c.ControlPlaneEndpoint != "" {
		return "https://" + c.ControlPlaneEndpoint
	}
	return "https://" + netip.AddrPortFrom(c.Advertise(), c.APIPort).String()
}

// ParseEndpoint reads what --control-plane-endpoint says: a host, with a port unless it is the
// API server's.
func ParseEndpoint(s string, apiPort uint16) (string, error) {
	bad := func(why string) error {
		return fmt.Errorf("--control-plane-endpoint=%s %s; use the HOST or HOST:PORT of the API servers' load balancer, such as k8s.example.com:6443", s, why)
	}
	host, port := s, strconv.Itoa(int(apiPort))
	if h, p, err := net.SplitHostPort(s); err == nil {
		host, port = h, p
	}
	host = strings.Trim(host, "[]")
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", bad("has no port from 1 to 65535")
	}
	if a, err := netip.ParseAddr(host); err == nil {
		if a.IsUnspecified() || a.IsLoopback() {
			return "", bad("is not an address that other machines can reach")
		}
	} else if errs := validation.IsDNS1123Subdomain(host); len(errs) > 0 {
		return "", bad("is neither a host name nor an address")
	}
	return net.JoinHostPort(host, port), nil
}

// EndpointNames is the endpoint's host as certificates have it.
func (c *Config) EndpointNames() []string {
	host, _, err := net.SplitHostPort(c.ControlPlaneEndpoint)
	if err != nil {
		return nil // there is none
	}
	return []string{host}
}

// KubeconfigServer is what the kubeconfig says: with several API servers whichever answers.
func (c *Config) KubeconfigServer() string {
	if c.ControlPlaneEndpoint != "" {
		return c.PublicServer()
	}
	return c.Server()
}

func AddressStrings(list []netip.Addr) []string {
	var out []string
	for _, a := range list {
		out = append(out, a.String())
	}
	return out
}

const (
	// DNSServiceIndex is which address of the service CIDR cluster DNS has.
	DNSServiceIndex = 10
	DNSPort         = 53
)

func ParsePrefixes(ss []string) ([]netip.Prefix, error) {
	var out []netip.Prefix
	for _, s := range ss {
		p, err := netip.ParsePrefix(s)
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	return out, nil
}

func CIDRList(list []netip.Prefix) string {
	var out []string
	for _, p := range list {
		out = append(out, p.String())
	}
	return strings.Join(out, ",")
}
