package policy

import (
	"fmt"
	"maps"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/internal/panics"
)

// rejection is a policy that cannot be programmed. Its substitute isolates the same pods and
// allows nothing; what other policies allow them stays allowed.
type rejection struct {
	substitute *rules
	err        error
	retryAt    time.Time
}

const rejectedFor = time.Minute

func (e *Enforcer) reject(r *rules, err error) {
	e.rejected[r] = rejection{r.isolationOnly(), err, e.cfg.Clock.Now().Add(rejectedFor)}
}

// expireRejections forgets those that are due for a retry or whose policy has changed.
func (e *Enforcer) expireRejections() {
	maps.DeleteFunc(e.rejected, func(r *rules, x rejection) bool {
		return e.dir.policies[r.namespace][r.name.name] != r || !x.retryAt.After(e.cfg.Clock.Now())
	})
}

// rejectFailing tries each policy alone in a transaction that is rolled back, and rejects those
// that fail. It reports whether there were any.
func (e *Enforcer) rejectFailing() (found bool) {
	if e.dryRun(closed) != nil {
		return false // no policy is to blame
	}
	for n := range e.dir.policies {
		for _, r := range e.dir.policies[n] {
			p := e.firstSelected(r)
			if _, rejected := e.rejected[r]; rejected || p == nil || r.cost > namespaceBudget {
				continue
			}
			if err := e.dryRun(func() [directions]*profile { return decide(p, []*rules{r}) }); err != nil {
				e.reject(r, fmt.Errorf("its rules cannot be loaded: %w", err))
				found = true
			}
		}
	}
	return found
}

// firstSelected returns a pod of this node that the policy selects, or nil.
func (e *Enforcer) firstSelected(r *rules) *pod {
	for n, p := range e.local {
		if n.namespace == r.namespace && r.pods.Matches(p.labels) {
			return p
		}
	}
	return nil
}

func (e *Enforcer) dryRun(profiles func() [directions]*profile) error {
	return panics.Call(e.cfg.Logger, component, func() error {
		want := newDecision()
		want.put([]netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}, profiles())
		e.dir.follow(want.profiles())
		for _, t := range e.tables {
			b, h := t.reset()
			if err := t.fill(b, h, want.of(t.v6), e.dir.groups); err != nil {
				return err
			}
			if err := b.Check(); err != nil {
				return err
			}
		}
		return nil
	})
}

// report logs and records, once for each version, the policies that fail closed on this node.
func (e *Enforcer) report() {
	failing := map[*rules]error{}
	for r, x := range e.rejected {
		failing[r] = x.err
	}
	for _, p := range e.plans {
		maps.Copy(failing, p.overBudget)
		for r := range p.active {
			if r.unreadable != nil {
				failing[r] = r.unreadable
			}
		}
	}
	for r, err := range failing {
		if e.reported[r] != nil {
			continue
		}
		e.cfg.Logger.Error("cannot program a NetworkPolicy; its pods stay isolated", "policy", r.namespace+"/"+r.name.name, "err", err)
		if e.cfg.Recorder != nil {
			policy := &corev1.ObjectReference{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy", Namespace: r.namespace, Name: r.name.name, UID: r.uid}
			e.cfg.Recorder.Eventf(policy, corev1.EventTypeWarning, "PolicyNotProgrammed", "Node %s isolates the selected pods but drops traffic that this policy allows: %v", e.cfg.NodeName, err)
		}
	}
	e.reported = failing
}
