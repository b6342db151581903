package proxy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// RejectedError is the result of Backend.Apply when it programmed everything except these
// Services, by namespace/name.
type RejectedError map[string]error

func (e RejectedError) Error() string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(e)) {
		parts = append(parts, fmt.Sprintf("program Service %s: %v", key, e[key]))
	}
	return strings.Join(parts, "; ")
}

// rejection is a Service that is not programmed.
type rejection struct {
	message string
	backoff time.Duration
	retryAt time.Time // zero: when the Service changes
}

const maxBackoff = 5 * time.Minute

// setOutcome records and reports why a Service is not programmed; nil means that it is.
func (p *Proxy) setOutcome(key string, err error, retry bool) {
	if err == nil {
		delete(p.rejected, key)
		return
	}
	was, now := p.rejected[key], rejection{message: err.Error()}
	if retry {
		now.backoff = min(max(2*was.backoff, retryAfter), maxBackoff)
		now.retryAt = p.cfg.Clock.Now().Add(now.backoff)
	}
	p.rejected[key] = now
	if was.message == now.message {
		return
	}
	p.metrics.failed()
	p.cfg.Logger.Error("cannot program a Service; other Services are unaffected", "service", key, "err", err)
	o, _, _ := p.svcs.GetByKey(key)
	if svc, ok := o.(*corev1.Service); ok && p.cfg.Recorder != nil {
		p.cfg.Recorder.Eventf(svc, corev1.EventTypeWarning, "ServiceNotProgrammed", "Node %s does not forward traffic to this Service: %v", p.cfg.NodeName, err)
	}
}

// addRetries marks the rejected Services whose backoff has expired.
func (p *Proxy) addRetries(dirty map[string]*dirt) {
	for key, r := range p.rejected {
		if !r.retryAt.IsZero() && !r.retryAt.After(p.cfg.Clock.Now()) && dirty[key] == nil {
			dirty[key] = &dirt{}
		}
	}
}

// nextRetry fires when a rejected Service or a health port is due again; it is nil if none is.
func (p *Proxy) nextRetry() <-chan time.Time {
	var waits []time.Duration
	for _, r := range p.rejected {
		if !r.retryAt.IsZero() {
			waits = append(waits, r.retryAt.Sub(p.cfg.Clock.Now()))
		}
	}
	if len(p.health.failed) > 0 {
		waits = append(waits, retryAfter)
	}
	if len(waits) == 0 {
		return nil
	}
	return p.cfg.Clock.After(slices.Min(waits))
}
