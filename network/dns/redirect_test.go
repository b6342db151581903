package dns

import (
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/skiff-k8s/skiff/network/bridge/bridgetest"
)

func TestRedirectPastAnotherServer(t *testing.T) {
	for _, cidr := range []netip.Prefix{netip.MustParsePrefix("10.251.0.0/24"), netip.MustParsePrefix("fd00:251::/64")} {
		t.Run(cidr.String(), func(t *testing.T) {
			w, gateway := bridgetest.New(t, "skd", cidr, 1), cidr.Addr().Next()
			w.Serve(w.Node, netip.AddrPortFrom(netip.PrefixFrom(gateway, 0).Masked().Addr(), standardPort), "host")
			s, sync := unsynced(t)
			sync()
			l, err := s.Listen(netip.AddrPortFrom(gateway, 0))
			if err != nil {
				t.Fatal(err)
			}
			go func() { _ = l.Serve(t.Context()) }()
			if err := NewRedirect("skd-dns").Set([]netip.AddrPort{l.Addr()}); err != nil {
				t.Fatal(err)
			}
			defer w.Enter(w.Pods[0])()
			for _, network := range []string{"udp", "tcp"} {
				client := dns.Client{Net: network, Timeout: time.Minute}
				m, _, err := client.Exchange(new(dns.Msg).SetQuestion("web.default.svc.cluster.local.", dns.TypeA), netip.AddrPortFrom(gateway, standardPort).String())
				if err != nil || len(m.Answer) != 1 {
					t.Errorf("%s: %v, %v", network, m, err)
				}
			}
		})
	}
}
