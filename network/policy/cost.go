package policy

import (
	"math/big"
	"math/bits"
)

// Cost estimates what a policy takes in the kernel. A rule costs 1, a set costs setCost, and a
// range in a set costs the number of prefixes that cover it.
const (
	setCost = 10
	// namespaceBudget is what the policies of one namespace may cost on one node.
	namespaceBudget = 50_000
	// A policy with more than manySelectors peer selectors may match at most maxPeers addresses.
	manySelectors = 32
	maxPeers      = 250_000
)

// measure sets the policy's cost and groups. It stops counting once the budget is exceeded.
func (r *rules) measure() {
	seen := map[string]bool{}
	first := func(key string) bool {
		was := seen[key]
		seen[key] = true
		return !was
	}
	for d := range directions {
		for i := range r.allow[d] {
			rule := &r.allow[d][i]
			peers := max(len(rule.pods), 1)
			r.cost += peers
			if d == egress {
				r.cost += peers * len(rule.named)
			} else if len(rule.named) > 0 {
				r.usesOwnPorts = true
				r.cost += setCost + len(rule.named)
			}
			if r.cost > namespaceBudget {
				return
			}
			// Assume that ingress port names resolve.
			resolved := *rule
			resolved.everywhere = rule.everywhere || d == ingress && len(rule.named) > 0
			for _, l := range resolved.lines(d, &pod{}) {
				if l.peers != nil && first(l.peers.key) {
					r.cost += setCost
					r.groups = append(r.groups, l.peers)
				}
				if l.blocks != nil && len(l.blocks.spans) > 1 && first(l.blocks.key) {
					r.cost += setCost
					for _, s := range l.blocks.spans {
						r.cost += prefixCount(new(big.Int).SetBytes(s.from.AsSlice()), new(big.Int).SetBytes(s.to.AsSlice()))
					}
				}
				if l.ports != nil && len(l.ports.spans) > 1 && first(l.ports.key) {
					r.cost += setCost
					for _, s := range l.ports.spans {
						r.cost += prefixCount(big.NewInt(int64(s.from)), big.NewInt(int64(s.to)))
					}
				}
			}
		}
	}
}

// prefixCount returns how many prefixes cover a range exactly: one for each bit in the lengths of
// the two parts around its most aligned point.
func prefixCount(from, to *big.Int) (n int) {
	end := new(big.Int).Add(to, big.NewInt(1))
	shift := uint(max(new(big.Int).Xor(from, end).BitLen()-1, 0))
	pivot := new(big.Int).Rsh(end, shift)
	pivot.Lsh(pivot, shift)
	for _, length := range []*big.Int{new(big.Int).Sub(pivot, from), new(big.Int).Sub(end, pivot)} {
		for _, word := range length.Bits() {
			n += bits.OnesCount(uint(word))
		}
	}
	return n
}

// tooManyPeers reports whether the policy's selectors match more than maxPeers addresses in total.
func (d *directory) tooManyPeers(r *rules) bool {
	if len(r.groups) <= manySelectors {
		return false
	}
	total := 0
	for _, g := range r.groups {
		if d.groups[g.key] == nil {
			d.groups[g.key] = d.fill(g) // follow drops it if no profile uses it
		}
		if total += len(d.groups[g.key].count); total > maxPeers {
			return true
		}
	}
	return false
}
