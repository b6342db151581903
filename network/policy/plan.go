package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// plan is the profiles of one namespace's pods on this node. It is reused while its inputs are
// the same, so that a large policy does not slow down changes in other namespaces.
type plan struct {
	pods     []*pod
	policies []*rules

	profiles map[*pod][directions]*profile
	// active are the policies whose rules are in the profiles.
	active map[*rules]bool
	// overBudget are the policies that isolate their pods but allow nothing.
	overBudget map[*rules]error
}

// isolationOnly returns the policy without its rules: the form in which it fails closed.
func (r *rules) isolationOnly() *rules {
	return &rules{name: r.name, uid: r.uid, pods: r.pods, isolates: r.isolates}
}

// newPlan admits policies from the cheapest up until the namespace's budget is spent. Pure.
func newPlan(pods []*pod, policies []*rules) *plan {
	// Pods of one class share their chains; a policy is paid for once in each class.
	classes := map[string][]*pod{}
	load := map[*rules]int{}
	out := &plan{pods: pods, policies: policies, profiles: map[*pod][directions]*profile{}, active: map[*rules]bool{}, overBudget: map[*rules]error{}}
	for _, p := range pods {
		key, selecting := classOf(p, policies)
		if classes[key] == nil {
			for _, r := range selecting {
				load[r] += r.cost
				out.active[r] = true
			}
		}
		classes[key] = append(classes[key], p)
	}
	admitted := slices.SortedFunc(maps.Keys(load), func(a, b *rules) int {
		return cmp.Or(cmp.Compare(load[a], load[b]), cmp.Compare(a.name.name, b.name.name))
	})
	spent := 0
	for i, r := range admitted {
		if spent += load[r]; spent > namespaceBudget {
			out.overBudget[r] = fmt.Errorf("it needs at least %d firewall entries, and the policies of a namespace may use %d per node in total; use fewer rules, peers or ports", load[r], namespaceBudget)
			delete(out.active, r)
			admitted[i] = r.isolationOnly()
		}
	}
	for _, members := range classes {
		profiles := decide(members[0], admitted)
		for _, p := range members {
			out.profiles[p] = profiles
		}
	}
	return out
}

// classOf returns the policies that select a pod, and a key that pods with equal profiles share.
func classOf(p *pod, policies []*rules) (string, []*rules) {
	var key []byte
	var selecting []*rules
	for i, r := range policies {
		if r.pods.Matches(p.labels) {
			key = append(strconv.AppendInt(key, int64(i), 10), ',')
			selecting = append(selecting, r)
		}
	}
	if slices.ContainsFunc(selecting, func(r *rules) bool { return r.usesOwnPorts }) {
		key = fmt.Append(key, p.ports)
	}
	return string(key), selecting
}

// updatePlans plans every namespace that has both policies and pods on this node.
func (e *Enforcer) updatePlans() {
	local := map[string][]*pod{}
	for n := range e.local {
		if p := e.dir.pods[n.namespace][n.name]; p != nil && len(e.dir.policies[n.namespace]) > 0 {
			local[n.namespace] = append(local[n.namespace], p)
		}
	}
	plans := make(map[string]*plan, len(local))
	for namespace, pods := range local {
		slices.SortFunc(pods, func(a, b *pod) int { return cmp.Compare(a.name.name, b.name.name) })
		plans[namespace] = e.planFor(namespace, pods)
		rejected := len(e.rejected)
		for r := range plans[namespace].active {
			if e.dir.tooManyPeers(r) {
				e.reject(r, fmt.Errorf("its selectors match more than %d addresses in total; use fewer or narrower selectors", maxPeers))
			}
		}
		if len(e.rejected) > rejected {
			plans[namespace] = e.planFor(namespace, pods)
		}
	}
	e.plans = plans
}

func (e *Enforcer) planFor(namespace string, pods []*pod) *plan {
	policies := e.dir.policiesOf(namespace)
	slices.SortFunc(policies, func(a, b *rules) int { return cmp.Compare(a.name.name, b.name.name) })
	for i, r := range policies {
		if rejection, ok := e.rejected[r]; ok {
			policies[i] = rejection.substitute
		}
	}
	if was := e.plans[namespace]; was != nil && slices.Equal(was.pods, pods) && slices.Equal(was.policies, policies) {
		return was
	}
	return newPlan(pods, policies)
}
