package syncloop

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/skiff-k8s/skiff/host/iptables"
)

// Chain names an iptables chain.
type Chain struct{ Table, Name string }

// Jump is a rule that leads from a built-in chain to one of the proxy's.
type Jump struct{ Table, From, To string }

// Layout is the iptables rules that a mode needs: the number in each of its chains, and its jumps.
type Layout struct {
	Rules map[Chain]int
	Jumps []Jump
}

var tables = []string{"mangle", "filter", "nat"}

// ruleset is the kernel's rules by chain, as iptables-save prints them.
type ruleset map[Chain][]string

func readRuleset(t *iptables.Tracker) (ruleset, error) {
	out := ruleset{}
	for _, table := range tables {
		chains, rules, err := t.Save(table)
		if err != nil {
			t.Invalidate()
			return nil, err
		}
		for name := range chains {
			out[Chain{table, name}] = nil
		}
		for _, rule := range rules {
			name, _, _ := strings.Cut(strings.TrimPrefix(rule, "-A "), " ")
			c := Chain{table, name}
			out[c] = append(out[c], rule)
		}
	}
	return out, nil
}

// jump returns the rule that implements j, or "".
func (r ruleset) jump(j Jump) string {
	for _, rule := range r[Chain{j.Table, j.From}] {
		if strings.HasSuffix(rule, "-j "+j.To) {
			return rule
		}
	}
	return ""
}

// misses ignores additional rules: network plugins add their own to kube-proxy's chains.
func (r ruleset) misses(want Layout) bool {
	for c, n := range want.Rules {
		if rules, exists := r[c]; !exists || len(rules) < n {
			return true
		}
	}
	return slices.ContainsFunc(want.Jumps, func(j Jump) bool { return r.jump(j) == "" })
}

// Missing reports whether the kernel has lost part of the layout.
func (l Layout) Missing(t *iptables.Tracker) (bool, error) {
	have, err := readRuleset(t)
	return err == nil && have.misses(l), err
}

// InheritChains implements Family.Inherit for the given jumps and the chains that owns accepts.
func InheritChains(t *iptables.Tracker, jumps []Jump, owns func(Chain) bool) (func() (bool, error), error) {
	saved, err := readRuleset(t)
	if err != nil {
		return nil, err
	}
	want := Layout{Rules: map[Chain]int{}, Jumps: slices.DeleteFunc(jumps, func(j Jump) bool { return saved.jump(j) == "" })}
	for c, rules := range saved {
		if owns(c) {
			want.Rules[c] = len(rules)
		}
	}
	return func() (bool, error) {
		if !t.Changed(true) {
			return false, nil
		}
		have, err := readRuleset(t)
		if err != nil || !have.misses(want) {
			return false, err
		}
		err = t.Load(saved.restore(want, have))
		return err == nil, err
	}, nil
}

// restore returns the iptables-restore input that brings back want's part of r.
func (r ruleset) restore(want Layout, have ruleset) []byte {
	// iptables-nft-restore is much faster with chains in descending order.
	chains := slices.SortedFunc(maps.Keys(want.Rules), func(a, b Chain) int { return strings.Compare(b.Name, a.Name) })
	var out bytes.Buffer
	for _, table := range tables {
		var rules []string
		fmt.Fprintf(&out, "*%s\n", table)
		for _, c := range chains {
			if c.Table == table {
				fmt.Fprintf(&out, ":%s - [0:0]\n", c.Name)
				rules = append(rules, r[c]...)
			}
		}
		for _, j := range want.Jumps {
			if j.Table == table && have.jump(j) == "" {
				rules = append(rules, "-I"+strings.TrimPrefix(r.jump(j), "-A"))
			}
		}
		fmt.Fprintln(&out, strings.Join(append(rules, "COMMIT"), "\n"))
	}
	return out.Bytes()
}
