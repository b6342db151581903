package dns

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/host/nft"
)

// Redirect makes listeners on other ports answer on port 53 of their addresses, for hosts where
// another server has bound that port on all addresses. It rewrites the port outside of connection
// tracking, because the DNS Service has used up the one DNAT that a connection can have.
type Redirect struct{ tables [2]*nft.Managed }

const standardPort = 53

// NewRedirect names the nftables tables without touching them.
func NewRedirect(table string) *Redirect {
	return &Redirect{[2]*nft.Managed{nft.NewManaged(nft.IPv4, table), nft.NewManaged(nft.IPv6, table)}}
}

// Set programs the rules for exactly these listeners. Without any that needs them, there is no table.
func (r *Redirect) Set(listeners []netip.AddrPort) (err error) {
	for family, table := range r.tables {
		var in, out []nft.Rule
		for _, l := range listeners {
			if l.Port() == standardPort || l.Addr().Is6() != (nft.Family(family) == nft.IPv6) {
				continue
			}
			for _, protocol := range []uint8{unix.IPPROTO_UDP, unix.IPPROTO_TCP} {
				in = append(in, nft.Rule{nft.Is(nft.Daddr, nft.Addr(l.Addr())), nft.RewritePort{Protocol: protocol, From: standardPort, To: l.Port()}})
				out = append(out, nft.Rule{nft.Is(nft.Saddr, nft.Addr(l.Addr())), nft.RewritePort{Protocol: protocol, Source: true, From: l.Port(), To: standardPort}})
			}
		}
		if len(in) == 0 {
			err = errors.Join(err, table.Remove())
			continue
		}
		const afterNAT, beforeConntrack = 200, -300
		err = errors.Join(err, table.Replace(func(b *nft.Batch) {
			b.AddChains(nft.Chain{Name: "input", Hook: &nft.Hook{Type: "filter", Point: "input", Priority: afterNAT}, Rules: in},
				nft.Chain{Name: "output", Hook: &nft.Hook{Type: "filter", Point: "output", Priority: beforeConntrack}, Rules: out})
		}))
	}
	return err
}

// Repair restores rules that another program removed, and reports whether it had to.
func (r *Redirect) Repair() (bool, error) {
	v4, err4 := r.tables[nft.IPv4].Repair()
	v6, err6 := r.tables[nft.IPv6].Repair()
	return v4 || v6, errors.Join(err4, err6)
}
