package scheduler

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/internal/panics"
	"github.com/skiff-k8s/skiff/scheduler/framework"
	"github.com/skiff-k8s/skiff/scheduler/queue"
	"github.com/skiff-k8s/skiff/scheduler/snapshot"
)

const (
	componentName = "scheduler"
	// maxExcluded is how many nodes one attempt sets aside before it blames the pod.
	maxExcluded = 3
)

var excludedNode = framework.NewStatus(framework.Unresolvable, "", "node(s) caused an internal scheduler error")

// guard runs f and returns a panic in it as an error.
func (s *Scheduler) guard(f func()) error {
	return panics.Call(s.cfg.Logger, componentName, func() error { f(); return nil })
}

// schedule runs one scheduling cycle. After a panic it undoes the cycle and the pod backs off.
func (s *Scheduler) schedule(ctx context.Context, it *queue.Item) {
	err := s.guard(func() { s.attempt(ctx, it) })
	if err == nil {
		return
	}
	s.snap.Rebuild()
	if b := s.bindings[it.UID]; b != nil {
		s.unbound(ctx, b, err, nil)
		return
	}
	s.snap.Forget(it.UID)
	s.failed(ctx, it, s.profiles[it.Spec.SchedulerName], nil, &failure{err: err})
}

// findGuarded is find, repeated without any node on which a plugin panics, so that one node
// cannot keep every pod from being scheduled.
func (s *Scheduler) findGuarded(c *framework.Cycle, pr *profile) (node *snapshot.Node, f *failure) {
	se, initial := &s.search, *c
	defer func() { se.excluded = nil }()
	var last error
	for range maxExcluded + 1 {
		se.current = nil
		err := s.guard(func() { node, f = s.find(c, pr) })
		if err == nil {
			if node != nil || last == nil {
				return node, f
			}
			break
		}
		last, *c = err, initial
		s.snap.Rebuild()
		if se.current == nil {
			break
		}
		se.excluded = append(se.excluded, se.current)
	}
	return nil, &failure{err: last}
}

// unreserve undoes reservations in reverse order, continuing past a plugin that panics.
func (s *Scheduler) unreserve(plugins []framework.Reserve, c *framework.Cycle, node string) {
	for _, pl := range slices.Backward(plugins) {
		_ = s.guard(func() { pl.Unreserve(c, node) }) // already logged
	}
}

// guardHints makes a queueing hint that panics requeue the pod.
func (s *Scheduler) guardHints(pr *profile) {
	for name, hints := range pr.hints {
		hints = slices.Clone(hints)
		for i, h := range hints {
			if h.Worth == nil {
				continue
			}
			hints[i].Worth = func(p *snapshot.Pod, e framework.Event) (worth bool) {
				err := s.guard(func() { worth = h.Worth(p, e) })
				return worth || err != nil
			}
		}
		pr.hints[name] = hints
	}
}

// gate asks the PreEnqueue plugins. If one panics, the pod enters the queue, and its scheduling
// cycle asks again.
func (s *Scheduler) gate(p *corev1.Pod) (st *framework.Status) {
	delete(s.gateFailed, p.UID)
	if pr := s.profiles[p.Spec.SchedulerName]; pr != nil && s.guard(func() { st = pr.gate(p) }) != nil {
		s.gateFailed[p.UID] = true
	}
	return st
}

// retryEvent repairs the snapshot after a panic in an event handler and schedules the retry.
func (s *Scheduler) retryEvent(delay time.Duration, retry func()) {
	s.snap.Rebuild()
	s.cfg.Clock.AfterFunc(delay, func() { s.inbox.post(func(time.Time) { retry() }) })
}
