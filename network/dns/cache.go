package dns

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	// maxCacheSeconds is how long CoreDNS caches in kubeadm's configuration.
	maxCacheSeconds = 30
	maxCached       = 2048
	maxCachedBytes  = 2048
)

// query is everything that an upstream's answer depends on. Nothing else of a client's message
// is forwarded, so a client can neither choose the ID nor influence what others get.
type query struct {
	dns.Question
	dnssec, unchecked, authenticated, recursive bool
}

func keyOf(r *dns.Msg) query {
	opt := r.IsEdns0()
	key := query{r.Question[0], opt != nil && opt.Do(), r.CheckingDisabled, r.AuthenticatedData, r.RecursionDesired}
	key.Name = strings.ToLower(key.Name)
	return key
}

func (q query) message() *dns.Msg {
	return &dns.Msg{
		MsgHdr:   dns.MsgHdr{Id: dns.Id(), RecursionDesired: q.recursive, CheckingDisabled: q.unchecked, AuthenticatedData: q.authenticated},
		Question: []dns.Question{q.Question},
	}
}

// answerCache holds upstream answers in wire format. The zero value is empty.
type answerCache struct {
	mu      sync.Mutex
	entries map[query]cached
}

type cached struct {
	wire    []byte
	expires time.Time
}

// get returns a copy whose TTLs are the entry's remaining lifetime, or nil.
func (c *answerCache) get(key query, now time.Time) *dns.Msg {
	c.mu.Lock()
	e := c.entries[key]
	c.mu.Unlock()
	m := new(dns.Msg)
	if !now.Before(e.expires) || m.Unpack(e.wire) != nil {
		return nil
	}
	for _, rr := range slices.Concat(m.Answer, m.Ns, m.Extra) {
		rr.Header().Ttl = uint32(e.expires.Sub(now) / time.Second)
	}
	return m
}

func (c *answerCache) put(key query, m *dns.Msg, now time.Time) {
	seconds := lifetime(m)
	if seconds == 0 {
		return
	}
	m.Compress = true
	wire, err := m.Pack()
	if err != nil || len(wire) > maxCachedBytes {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[query]cached{}
	}
	for victim := range c.entries { // in random order
		if len(c.entries) < maxCached {
			break
		}
		delete(c.entries, victim)
	}
	c.entries[key] = cached{slices.Clone(wire), now.Add(time.Duration(seconds) * time.Second)}
}

// lifetime is how many seconds an answer may be cached. A negative one needs a SOA (RFC 2308).
func lifetime(m *dns.Msg) uint32 {
	if m.Truncated || m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError {
		return 0
	}
	seconds, cacheable := uint32(maxCacheSeconds), m.Rcode == dns.RcodeSuccess && len(m.Answer) > 0
	for _, rr := range slices.Concat(m.Answer, m.Ns, m.Extra) {
		seconds = min(seconds, rr.Header().Ttl)
		if soa, ok := rr.(*dns.SOA); ok {
			seconds, cacheable = min(seconds, soa.Minttl), true
		}
	}
	if !cacheable {
		return 0
	}
	return seconds
}
