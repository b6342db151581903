package ipvs

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/skiff-k8s/skiff/host/netlink"
	"github.com/skiff-k8s/skiff/proxy/internal/syncloop"
)

// Drifted implements syncloop.Family.
func (f *family) Drifted(_ syncloop.Services, thorough bool) (bool, error) {
	if f.tool.Changed(thorough) {
		if missing, err := f.scene.layout().Missing(f.tool); missing || err != nil {
			return missing, err
		}
	}
	if thorough {
		if err := f.finish(f.owner.handle); err != nil {
			f.log.Warn("cannot remove drained endpoints", "err", err)
		}
	}
	// IPVS and ipsets have no change counter. Read them every three seconds, or less often if
	// that would take more than 2% of the time.
	start := time.Now()
	if !thorough && start.Before(f.nextRead) {
		return false, nil
	}
	defer func() { f.nextRead = start.Add(max(2500*time.Millisecond, 50*time.Since(start))) }()
	for _, check := range []func() (bool, error){f.addressesChanged, f.serversMissing, f.elementsMissing} {
		if drifted, err := check(); drifted || err != nil {
			return drifted, err
		}
	}
	return false, nil
}

func (f *family) addressesChanged() (bool, error) {
	was := f.scene.local
	if err := f.owner.look(f); err != nil {
		return false, err
	}
	if !slices.Equal(was, f.scene.local) {
		return true, nil
	}
	carried, err := netlink.Addresses(device, false)
	if err != nil {
		return false, err
	}
	slices.SortFunc(carried, netip.Addr.Compare)
	for e := range f.held.elements {
		if _, found := slices.BinarySearchFunc(carried, e.Addr, netip.Addr.Compare); e.set == bound && !found {
			return true, nil
		}
	}
	return false, nil
}

func (f *family) serversMissing() (bool, error) {
	have, err := f.owner.handle.Services()
	if err != nil {
		return false, err
	}
	for at, claims := range f.held.servers {
		if _, exists := have[at]; !exists {
			return true, nil
		}
		destinations, err := f.owner.handle.Destinations(at)
		if err != nil {
			return false, err
		}
		active := 0
		for _, d := range destinations {
			if d.Weight > 0 {
				active++
			}
		}
		if active < len(claims[0].to) {
			return true, nil
		}
	}
	return false, nil
}

func (f *family) elementsMissing() (bool, error) {
	want := map[string]int{}
	for e := range f.held.elements {
		want[e.set]++
	}
	for name, n := range want {
		if have, err := f.sets[name].Entries(); err != nil || len(have) < n {
			return err == nil, err
		}
	}
	return false, nil
}

// Inherit implements syncloop.Family for the iptables rules, which a firewall reload removes.
func (f *family) Inherit() (func() (bool, error), error) {
	if err := f.owner.open(); err != nil {
		return nil, err
	}
	return syncloop.InheritChains(f.tool, f.scene.layout().Jumps, func(c syncloop.Chain) bool {
		return slices.Contains(chains[c.Table], c.Name)
	})
}

func (s *scene) layout() syncloop.Layout {
	out := syncloop.Layout{Rules: map[syncloop.Chain]int{{Table: "filter", Name: canary}: 0}}
	for table, rules := range s.rules() {
		for _, rule := range rules {
			out.Rules[syncloop.Chain{Table: table, Name: strings.Fields(rule)[1]}]++
		}
	}
	for _, j := range jumps {
		out.Jumps = append(out.Jumps, syncloop.Jump{Table: j.table, From: j.from, To: j.to})
	}
	return out
}
