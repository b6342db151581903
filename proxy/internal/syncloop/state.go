package syncloop

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"github.com/skiff-k8s/skiff/internal/panics"
	"github.com/skiff-k8s/skiff/proxy"
)

// state is a family and what it should have.
type state struct {
	Family
	v6        bool
	log       *slog.Logger
	node      []netip.Addr
	inherited func() (bool, error)

	wanted Services
	// lastGood has the previous ports of the Services that changed since the last success.
	lastGood Services
}

// apply programs a change. If particular Services make it fail, it programs all others and
// adds those to rejected.
func (s *state) apply(changed Services, rejected proxy.RejectedError) error {
	for key := range changed {
		if _, pending := s.lastGood[key]; !pending {
			s.lastGood[key] = s.wanted[key]
		}
	}
	err := s.program(changed)
	if err != nil {
		s.log.Warn("cannot update Service rules; rebuilding them", "err", err)
		err = s.program(nil)
	}
	if err != nil && !s.isolate(rejected) {
		return err
	}
	s.lastGood = Services{}
	return nil
}

// isolate reverts the pending changes and applies them again by bisection. It reports false if
// the failure does not depend on them.
func (s *state) isolate(rejected proxy.RejectedError) bool {
	keys := slices.Sorted(maps.Keys(s.lastGood))
	pending := subset(s.wanted, keys)
	if len(keys) > 0 && s.program(s.lastGood) == nil && s.bisect(keys, pending, rejected) {
		return true
	}
	s.set(pending)
	return false
}

func (s *state) bisect(keys []string, pending Services, rejected proxy.RejectedError) bool {
	err := s.program(subset(pending, keys))
	if err == nil {
		return true
	}
	if len(keys) == 1 {
		// Its old rules go too: they may point at addresses that other pods have by now.
		rejected[keys[0]] = err
		return s.program(Services{keys[0]: nil}) == nil
	}
	s.set(subset(s.lastGood, keys))
	half := len(keys) / 2
	return s.bisect(keys[:half], pending, rejected) && s.bisect(keys[half:], pending, rejected)
}

func (s *state) program(changed Services) error {
	old := s.set(changed)
	err := panics.Call(s.log, "proxy", func() error {
		if s.Programmed() {
			return s.Update(old, changed)
		}
		return s.Rebuild(s.wanted, s.node)
	})
	if err != nil {
		s.Invalidate()
	}
	return err
}

// set records changed ports and returns those that they replace.
func (s *state) set(changed Services) (old Services) {
	old = make(Services, len(changed))
	for key, ports := range changed {
		old[key] = s.wanted[key]
		if len(ports) == 0 {
			delete(s.wanted, key)
		} else {
			s.wanted[key] = ports
		}
	}
	return old
}

func subset(all Services, keys []string) Services {
	out := make(Services, len(keys))
	for _, key := range keys {
		out[key] = all[key]
	}
	return out
}
