package netlink

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// stableMAC gives a link that is created again the address that its neighbours have cached.
func stableMAC(name string, addresses []netip.Prefix) net.HardwareAddr {
	sum := sha256.Sum256(fmt.Append(nil, name, addresses))
	sum[0] = sum[0]&^1 | 2 // unicast, locally administered
	return sum[:6]
}

// LinkIntact reports whether a link is up and has these addresses, the routes to their subnets,
// and routes to the other destinations.
func LinkIntact(name string, addresses []netip.Prefix, destinations ...netip.Prefix) (bool, error) {
	link, err := netlink.LinkByName(name)
	if isNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("find link %s: %w", name, err)
	}
	have, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(link, netlink.FAMILY_ALL) })
	if err != nil {
		return false, fmt.Errorf("list addresses of %s: %w", name, err)
	}
	routed, err := destinationsOf(&netlink.Handle{}, link)
	if err != nil {
		return false, err
	}
	for _, want := range addresses {
		assigned := slices.ContainsFunc(have, func(a netlink.Addr) bool {
			p, _ := prefixOf(a.IPNet)
			return p == want
		})
		if !assigned || !want.IsSingleIP() && !routed[want.Masked()] {
			return false, nil
		}
	}
	missing := slices.ContainsFunc(destinations, func(p netip.Prefix) bool { return !routed[p] })
	return !missing && link.Attrs().Flags&net.FlagUp != 0, nil
}

func destinationsOf(h *netlink.Handle, link netlink.Link) (map[netip.Prefix]bool, error) {
	routes, err := dump(func() ([]netlink.Route, error) { return h.RouteList(link, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list routes of %s: %w", link.Attrs().Name, err)
	}
	out := map[netip.Prefix]bool{}
	for i := range routes {
		if r, ok := routeOf(&routes[i], routes[i].Family); ok {
			out[r.Dst] = true
		}
	}
	return out, nil
}

// ensureSubnetRoutes restores the routes that the kernel added with a link's addresses.
func ensureSubnetRoutes(h *netlink.Handle, link netlink.Link, addresses []netip.Prefix) error {
	routed, err := destinationsOf(h, link)
	if err != nil {
		return err
	}
	for _, p := range addresses {
		if p.IsSingleIP() || routed[p.Masked()] {
			continue
		}
		r := Route{Dst: p.Masked(), Link: link.Attrs().Index, Protocol: unix.RTPROT_KERNEL}
		if p.Addr().Is4() {
			r.Source = p.Addr()
		} else {
			r.Metric = 256 // IP6_RT_PRIO_ADDRCONF
		}
		if err := h.RouteAppend(r.kernel()); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("add route to %s: %w", r.Dst, err)
		}
	}
	return nil
}

// PortStates maps the name of every link to whether it is up and a port of the bridge.
func PortStates(bridge string) (map[string]bool, error) {
	links, err := dump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	i := slices.IndexFunc(links, func(l netlink.Link) bool { return l.Attrs().Name == bridge })
	out := make(map[string]bool, len(links))
	for _, l := range links {
		a := l.Attrs()
		out[a.Name] = i >= 0 && a.MasterIndex == links[i].Attrs().Index && a.Flags&net.FlagUp != 0
	}
	return out, nil
}

// ReattachPort makes an existing link a working port of the bridge again.
func ReattachPort(bridge, name string) error {
	master, err := netlink.LinkByName(bridge)
	if err != nil {
		return fmt.Errorf("find bridge %s: %w", bridge, err)
	}
	link, err := netlink.LinkByName(name)
	if err == nil {
		err = errors.Join(netlink.LinkSetMaster(link, master), netlink.LinkSetUp(link))
	}
	if err != nil {
		return fmt.Errorf("attach %s to bridge %s: %w", name, bridge, err)
	}
	return setHairpin(name)
}

// ForgetNeighbour drops the cached MAC address of a host on a link.
func ForgetNeighbour(name string, a netip.Addr) error {
	link, err := netlink.LinkByName(name)
	if err == nil {
		err = netlink.NeighDel(&netlink.Neigh{LinkIndex: link.Attrs().Index, IP: a.AsSlice()})
	}
	if err != nil && !gone(err) {
		return fmt.Errorf("remove neighbour %s: %w", a, err)
	}
	return nil
}

// Intact reports whether everything that EnsureUplink sets up is in place.
func (u Uplink) Intact() (intact bool, err error) {
	ports, err := PortStates(u.Bridge)
	if err != nil || !ports[u.HostLink] {
		return false, err
	}
	var destinations []netip.Prefix
	for _, a := range u.OnLink {
		destinations = append(destinations, netip.PrefixFrom(a, a.BitLen()))
	}
	for _, a := range u.Gateways {
		destinations = append(destinations, netip.PrefixFrom(a, 0).Masked())
	}
	err = InNamespace(u.NetNS, func() (err error) {
		intact, err = LinkIntact(u.Link, u.Addresses, destinations...)
		return err
	})
	return intact, err
}
