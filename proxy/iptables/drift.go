package iptables

import (
	"github.com/skiff-k8s/skiff/proxy/internal/syncloop"
)

// Drifted implements syncloop.Family.
func (f *family) Drifted(all syncloop.Services, thorough bool) (bool, error) {
	if err := f.openLoopback(); err != nil || !f.tool.Changed(thorough) {
		return false, err
	}
	return f.scene.layout(f.parts(all)).Missing(f.tool)
}

// Inherit implements syncloop.Family.
func (f *family) Inherit() (func() (bool, error), error) {
	if err := f.prepare(); err != nil {
		return nil, err
	}
	base := f.scene.layout(nil)
	return syncloop.InheritChains(f.tool, base.Jumps, func(c syncloop.Chain) bool {
		_, shared := base.Rules[c]
		return shared || c.Table == nat && ofPort(c.Name)
	})
}

func (s *scene) layout(parts []part) syncloop.Layout {
	out := syncloop.Layout{Rules: map[syncloop.Chain]int{}}
	for table, names := range s.chains() {
		for _, name := range names {
			out.Rules[syncloop.Chain{Table: table, Name: name}] = 0
		}
	}
	for _, j := range s.jumps() {
		out.Jumps = append(out.Jumps, syncloop.Jump{Table: j.table, From: j.from, To: j.to})
	}
	for _, p := range append(parts, part{shared: s.base()}) {
		for _, l := range p.shared {
			out.Rules[syncloop.Chain{Table: l.table, Name: l.chain}]++
		}
		for _, c := range p.own {
			out.Rules[syncloop.Chain{Table: nat, Name: c.name}] = len(c.rules)
		}
	}
	return out
}
