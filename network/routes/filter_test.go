package routes

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// TestVXLANPortAcceptsOnlyNodes listens where the VXLAN link would: two nodes on one subnet have
// the filter but no link.
func TestVXLANPortAcceptsOnlyNodes(t *testing.T) {
	w := newWorld(t)
	w.subnet("one", 1500, "192.0.2.0/24", "fd00:1::/64")
	a, b := w.machine("a", "one", 1500, "192.0.2.11/24", "fd00:1::11/64"), w.machine("b", "one", 1500, "192.0.2.12/24", "fd00:1::12/64")
	a.register([]string{"10.244.1.0/24", "fd00:244:0:1::/64"}, "192.0.2.11", "fd00:1::11")
	b.register([]string{"10.244.2.0/24", "fd00:244:0:2::/64"}, "192.0.2.12", "fd00:1::12")
	near, far := a.pod(), b.pod()
	w.allReach()
	filtered := func() error {
		for _, m := range []*machine{a, b} {
			if strings.Count(w.sh(m.ns, "nft list tables"), filterTable("skr")) != 2 {
				return errors.New("no filter on " + m.name)
			}
		}
		return nil
	}
	w.eventually(filtered)
	w.sh(a.ns, "nft delete table ip skr-vxlan; nft delete table ip6 skr-vxlan")
	w.eventually(filtered)
	// A node port of b whose endpoint is a's VXLAN port.
	w.sh(b.ns, `nft 'table svc { chain pre { type nat hook prerouting priority -100; udp dport 30000 dnat to 192.0.2.11:8472; };
		chain post { type nat hook postrouting priority 100; ct status dnat masquerade; }; }'`)

	var port *net.UDPConn
	a.in(func() (err error) {
		port, err = net.ListenUDP("udp", &net.UDPAddr{Port: DefaultPort})
		return err
	})
	defer port.Close()
	for _, test := range []struct {
		who, ns string
		to      []string
		arrives bool
	}{
		{"a node", b.ns, []string{"192.0.2.11:8472", "[fd00:1::11]:8472"}, true},
		{"another host", w.wire, []string{"192.0.2.11:8472", "[fd00:1::11]:8472", "192.0.2.12:30000"}, false},
		{"a local pod", near.ns, []string{"192.0.2.11:8472", "[fd00:1::11]:8472", "10.244.1.1:8472"}, false},
		{"a remote pod", far.ns, []string{"192.0.2.11:8472", "[fd00:1::11]:8472", "10.244.1.1:8472", "192.0.2.12:30000"}, false},
	} {
		for _, to := range test.to {
			// The second packet is of another overlay. It must arrive, and ends the wait.
			const otherVNI = 1
			err := onThread(test.ns, func() error {
				c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(to)))
				if err != nil {
					return err
				}
				defer c.Close()
				for _, vni := range []uint32{DefaultVNI, otherVNI} {
					if _, err := c.Write([]byte{8, 0, 0, 0, byte(vni >> 16), byte(vni >> 8), byte(vni), 0}); err != nil {
						return err
					}
				}
				return port.SetReadDeadline(time.Now().Add(patience))
			})
			var ours, other bool
			for header := make([]byte, 8); err == nil && (!other || test.arrives && !ours); {
				_, err = port.Read(header)
				ours, other = ours || header[6] != otherVNI, other || header[6] == otherVNI
			}
			if err != nil || ours != test.arrives {
				t.Fatalf("%s to %s: arrived %t, %v; want %t", test.who, to, ours, err, test.arrives)
			}
		}
	}
}

func TestANodeCannotDisturbAnothersRoutes(t *testing.T) {
	remote := func(name string, created int64, ip, cidr, macName string) *peer {
		return &peer{name: name, created: created, ips: addrs(ip), podCIDRs: prefixes(cidr), tunnel: &tunnel{VNI: DefaultVNI, Port: DefaultPort, MAC: macOf("", macName)}}
	}
	for what, odd := range map[string]*peer{
		"the same MAC address": remote("odd", 0, "198.18.0.2", "10.244.9.0/24", "good"),
		"a narrower CIDR":      remote("odd", 2, "198.18.0.2", "10.244.4.128/25", "odd"),
		"a wider CIDR":         remote("odd", 2, "198.18.0.2", "10.244.4.0/23", "odd"),
		"the cluster's CIDR":   remote("odd", 0, "198.18.0.2", "10.244.0.0/16", "odd"),
	} {
		n, kernel := newNodes(testSelf()), newTable()
		n.host = testHost()
		_, want, _ := n.decide(n.set("good", remote("good", 1, "198.18.0.1", "10.244.4.0/24", "good")))
		kernel.merge(want)
		for _, p := range []*peer{odd, nil} {
			was, now, problems := n.decide(n.set("odd", p))
			for _, c := range diff(was, now) {
				kernel.done(c)
			}
			if len(want.routes) != 1 || !kernel.equal(want) || p != nil && len(problems["odd"]) == 0 {
				t.Errorf("%s: kernel has %+v, want %+v; problems %v", what, kernel, want, problems)
			}
		}
	}
}
