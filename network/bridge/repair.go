package bridge

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/skiff-k8s/skiff/host/netlink"
	"github.com/skiff-k8s/skiff/internal/repair"
)

// Run restores the bridge, its addresses, routes and ports, the sysctls and the masquerading
// rules whenever another program removes them, until ctx is done.
func (b *Bridge) Run(ctx context.Context) error {
	changes, err := netlink.OpenChanges()
	if err != nil {
		return err
	}
	defer changes.Close()
	recheck := true
	check := repair.Check{Name: "pod bridge", Logger: b.cfg.Logger, Repair: func() (bool, error) {
		repaired, err := b.repair(changes.Pending() || recheck)
		recheck = err != nil
		return repaired, err
	}}
	return check.Run(ctx)
}

func (b *Bridge) repair(linksChanged bool) (repaired bool, err error) {
	b.setup.Lock()
	defer b.setup.Unlock()
	if b.pool == nil {
		return false, nil
	}
	note := func(did bool, failure error) { repaired, err = repaired || did, errors.Join(err, failure) }
	note(false, b.forward(b.pool.cidrs))
	if linksChanged {
		note(b.repairLink())
		note(b.repairPorts())
		if repaired {
			// A bridge that an earlier release created comes back with another MAC address. If
			// this fails, pods find the new one when their entry expires.
			for _, gateway := range b.pool.gateways() {
				_ = netlink.AnnounceAddress(b.cfg.Name, gateway)
			}
		}
	}
	note(false, b.setSysctls())
	for _, table := range b.egress {
		note(table.Repair())
	}
	return repaired, err
}

func (b *Bridge) repairLink() (bool, error) {
	if intact, err := netlink.LinkIntact(b.link.Name, b.link.Addresses); intact || err != nil {
		return false, err
	}
	err := netlink.EnsureBridge(*b.link)
	return err == nil, err
}

func (b *Bridge) repairPorts() (repaired bool, err error) {
	// Look first without the lock, which would stall pods that are starting.
	if broken, err := b.brokenPorts(); len(broken) == 0 {
		return false, err
	}
	b.ports.Lock()
	defer b.ports.Unlock()
	broken, err := b.brokenPorts()
	for _, port := range broken {
		failure := restorePort(port)
		repaired, err = repaired || failure == nil, errors.Join(err, failure)
	}
	return repaired, err
}

// brokenPorts lists the ports that are down or detached, and, with NetNS set, those that were
// deleted while their sandbox still exists.
func (b *Bridge) brokenPorts() (broken []netlink.Port, err error) {
	states, err := netlink.PortStates(b.cfg.Name)
	if err != nil {
		return nil, err
	}
	b.mu.RLock()
	mtu := b.mtu
	b.mu.RUnlock()
	for id, addrs := range b.pool.sandboxes() {
		port := netlink.Port{Bridge: b.cfg.Name, HostLink: b.portName(id), Link: "eth0", MTU: mtu, Addresses: addrs, Gateways: b.pool.gateways()}
		working, exists := states[port.HostLink]
		if !exists {
			port.NetNS = b.namespaceOf(id)
		}
		if !working && (exists || port.NetNS != "") {
			broken = append(broken, port)
		}
	}
	return broken, nil
}

func restorePort(port netlink.Port) error {
	if port.NetNS == "" {
		return netlink.ReattachPort(port.Bridge, port.HostLink)
	}
	err := netlink.AddPort(port)
	for _, a := range port.Addresses {
		err = errors.Join(err, netlink.ForgetNeighbour(port.Bridge, a))
	}
	return err
}

// namespaceFile holds the path of a sandbox's network namespace.
func (b *Bridge) namespaceFile(id string) string {
	return filepath.Join(b.cfg.StateDir, "addresses", b.portName(id)+".netns")
}

// namespaceOf returns the path of a sandbox's network namespace, or "" if it is unknown or gone.
func (b *Bridge) namespaceOf(id string) string {
	text, err := os.ReadFile(b.namespaceFile(id))
	if err != nil {
		return ""
	}
	path := string(text)
	// Only a bind mount identifies the sandbox: a link in /proc may be another process's by now.
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	if mounted, _ := netlink.IsNamespace(path); !mounted {
		return ""
	}
	return path
}
