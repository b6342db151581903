// Package syncloop is the loop that all proxy modes share. It tracks what each IP family
// should have, chooses between an update and a rebuild, isolates Services that the kernel rejects,
// and notices rules that another program removed.
package syncloop

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/clock"

	"github.com/skiff-k8s/skiff/internal/repair"
	"github.com/skiff-k8s/skiff/proxy"
	"github.com/skiff-k8s/skiff/proxy/nodeports"
)

// Services are ports by the namespace/name of their Service.
type Services = map[string][]proxy.Port

// Family programs one IP family in one mode. The Loop serializes all calls.
type Family interface {
	// Programmed reports whether the kernel's state is known: Rebuild succeeded after Invalidate.
	Programmed() bool
	Invalidate()
	// Rebuild programs exactly these Services, given the node's addresses of this family.
	Rebuild(all Services, node []netip.Addr) error
	// Update replaces the old ports of some Services.
	Update(old, changed Services) error
	// Drifted reports whether programmed state is missing. It is called every second, and with
	// thorough once per sync period.
	Drifted(all Services, thorough bool) (bool, error)
	// Inherit copies the rules of an earlier process, and returns a function that restores them.
	Inherit() (repair func() (bool, error), err error)
}

// Loop drives the families of one backend. Safe for concurrent use once all are added.
type Loop struct {
	nodePorts nodeports.Where
	log       *slog.Logger

	mu       sync.Mutex // held while a family works
	families []*state
	applied  bool // Apply has been called

	nodeMu  sync.Mutex
	primary []netip.Addr
	moved   bool
}

// New returns a Loop without families.
func New(nodePorts nodeports.Where, primary []netip.Addr, log *slog.Logger) *Loop {
	if log == nil {
		log = slog.Default()
	}
	return &Loop{nodePorts: nodePorts, primary: primary, log: log}
}

// Add registers a family.
func (l *Loop) Add(v6 bool, f Family) {
	l.families = append(l.families, &state{Family: f, v6: v6, log: l.log, wanted: Services{}, lastGood: Services{}})
}

// Mark returns the packet mark for a masquerade bit; nil means kube-proxy's default.
func Mark(bit *uint8) (uint32, error) {
	switch {
	case bit == nil:
		return 1 << 14, nil
	case *bit > 31:
		return 0, fmt.Errorf("masquerade bit %d must be between 0 and 31", *bit)
	}
	return 1 << *bit, nil
}

// Families lists the registered families.
func (l *Loop) Families() (out []corev1.IPFamily) {
	for _, f := range l.families {
		if f.v6 {
			out = append(out, corev1.IPv6Protocol)
		} else {
			out = append(out, corev1.IPv4Protocol)
		}
	}
	return out
}

// SetPrimary sets the Node object's addresses for the next Apply.
func (l *Loop) SetPrimary(ips []netip.Addr) {
	l.nodeMu.Lock()
	defer l.nodeMu.Unlock()
	l.primary, l.moved = ips, true
}

// NodePortAddresses implements proxy.Backend.
func (l *Loop) NodePortAddresses(v6 bool) ([]netip.Addr, error) {
	if l.nodePorts.Everywhere(v6) || !slices.ContainsFunc(l.families, func(f *state) bool { return f.v6 == v6 }) {
		return nil, nil
	}
	l.nodeMu.Lock()
	defer l.nodeMu.Unlock()
	return l.nodePorts.Addresses(v6, l.primary)
}

// Apply implements proxy.Backend.
func (l *Loop) Apply(changed Services) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nodeMu.Lock()
	primary, moved := l.primary, l.moved
	l.moved = false
	l.nodeMu.Unlock()
	l.applied = true
	var errs []error
	rejected := proxy.RejectedError{}
	for _, f := range l.families {
		if moved {
			f.Invalidate()
		}
		f.inherited = nil
		f.node = slices.DeleteFunc(slices.Clone(primary), func(a netip.Addr) bool { return a.Is6() != f.v6 })
		errs = append(errs, f.apply(changed, rejected))
	}
	if err := errors.Join(errs...); err != nil || len(rejected) == 0 {
		return err
	}
	return rejected
}

// Watch calls refresh, which must lead to a call of Apply, whenever programmed state is missing.
// Before the first Apply it keeps the rules of an earlier process in place.
func (l *Loop) Watch(ctx context.Context, c clock.Clock, syncPeriod time.Duration, refresh func()) error {
	lastThorough := c.Now()
	check := repair.Check{Name: "Service rules", Logger: l.log, Repair: func() (bool, error) {
		thorough := c.Since(lastThorough) >= syncPeriod
		if thorough {
			lastThorough = c.Now()
		}
		restored, drifted, err := l.check(thorough)
		if drifted {
			refresh()
		}
		return restored || drifted, err
	}}
	for {
		start := time.Now()
		check.Once()
		// Reading back a large ruleset takes a while; leave the time in between to Apply.
		rest := min(10*time.Since(start), 2*repair.Interval)
		now := c.Now()
		select {
		case <-c.After(now.Add(rest).Truncate(repair.Interval).Add(repair.Interval).Sub(now)):
		case <-ctx.Done():
			return nil
		}
	}
}

func (l *Loop) check(thorough bool) (restored, drifted bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.families {
		var found bool
		var failure error
		switch {
		case f.inherited != nil:
			found, failure = f.inherited()
			restored = restored || found
		case !l.applied:
			f.inherited, failure = f.Inherit()
		case f.Programmed():
			if found, failure = f.Drifted(f.wanted, thorough); found {
				f.Invalidate()
				drifted = true
			}
		}
		err = errors.Join(err, failure)
	}
	return restored, drifted, err
}
