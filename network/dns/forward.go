package dns

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/skiff-k8s/skiff/internal/panics"
)

const (
	// forwardTimeout bounds one forwarded query, within the five seconds that resolvers wait.
	forwardTimeout = 4 * time.Second
	// failoverDelay is how long an upstream may be silent before the next is asked as well.
	failoverDelay = time.Second
	// demotion is how long an upstream that did not answer is asked last.
	demotion = 30 * time.Second
	// udpSize avoids IP fragmentation on any path (DNS Flag Day 2020).
	udpSize = 1232
)

// upstreams are the resolvers for names outside the cluster, and their cached answers.
type upstreams struct {
	addresses []string
	demoted   []atomic.Pointer[time.Time] // until when, by index
	cache     answerCache
}

// SetUpstreams replaces Config.Upstreams. A change empties the cache.
func (s *Server) SetUpstreams(addresses []string) {
	if was := s.upstreams.Load(); was == nil || !slices.Equal(was.addresses, addresses) {
		s.upstreams.Store(&upstreams{addresses: slices.Clone(addresses), demoted: make([]atomic.Pointer[time.Time], len(addresses))})
	}
}

// order returns the upstreams' indexes, demoted ones last.
func (u *upstreams) order() []int {
	var healthy, demoted []int
	for i := range u.addresses {
		if until := u.demoted[i].Load(); until != nil && time.Now().Before(*until) {
			demoted = append(demoted, i)
		} else {
			healthy = append(healthy, i)
		}
	}
	return append(healthy, demoted...)
}

// forward answers r from the cache or the upstreams. The reply has no OPT record and any size.
func (s *Server) forward(r *dns.Msg, client netip.Addr) *dns.Msg {
	up, key := s.upstreams.Load(), keyOf(r)
	m := up.cache.get(key, time.Now())
	if m == nil && s.forwards.acquire(client) {
		defer s.forwards.release(client)
		if m = s.askUpstreams(up, key); m != nil {
			up.cache.put(key, m, time.Now())
		}
	}
	if m == nil {
		return new(dns.Msg).SetRcode(r, dns.RcodeServerFailure)
	}
	m.Id, m.Question = r.Id, r.Question
	return m
}

// askUpstreams returns the first usable answer, else the last error response, else nil.
func (s *Server) askUpstreams(up *upstreams, key query) (failure *dns.Msg) {
	ctx, cancel := context.WithTimeout(context.Background(), forwardTimeout)
	defer cancel()
	order := up.order()
	answers := make(chan *dns.Msg, len(order))
	for waiting := 0; waiting > 0 || len(order) > 0; {
		var next <-chan time.Time
		if len(order) > 0 {
			i := order[0]
			go func() { answers <- s.askUpstream(ctx, up, i, key) }()
			order, waiting, next = order[1:], waiting+1, time.After(failoverDelay)
		}
		select {
		case m := <-answers:
			if waiting--; m == nil {
				continue
			}
			if m.Rcode == dns.RcodeSuccess || m.Rcode == dns.RcodeNameError {
				return m
			}
			failure = m
		case <-next:
		case <-ctx.Done():
			return failure
		}
	}
	return failure
}

func (s *Server) askUpstream(ctx context.Context, up *upstreams, i int, key query) (m *dns.Msg) {
	start := time.Now()
	err := panics.Call(s.log, "dns", func() (err error) {
		q := key.message().SetEdns0(udpSize, key.dnssec)
		m, err = exchange(ctx, "udp", up.addresses[i], q)
		if m != nil && m.Rcode == dns.RcodeFormatError { // the server predates EDNS
			q = key.message()
			m, err = exchange(ctx, "udp", up.addresses[i], q)
		}
		if m != nil && (m.Truncated || err != nil) {
			// If TCP fails, the client gets the truncated answer.
			if whole, failure := exchange(ctx, "tcp", up.addresses[i], q); failure == nil {
				m, err = whole, nil
			}
		}
		return err
	})
	if err != nil {
		s.log.Debug("cannot forward a DNS query", "upstream", up.addresses[i], "name", key.Name, "err", err)
		if ctx.Err() == nil || time.Since(start) >= failoverDelay {
			until := time.Now().Add(demotion)
			up.demoted[i].Store(&until)
		}
		return nil
	}
	up.demoted[i].Store(nil)
	m.Extra = slices.DeleteFunc(m.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
	return m
}

func exchange(ctx context.Context, network, address string, q *dns.Msg) (*dns.Msg, error) {
	c := &dns.Client{Net: network, Timeout: forwardTimeout}
	conn, err := c.DialContext(ctx, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	m, _, err := c.ExchangeWithConnContext(ctx, q, conn)
	if err != nil {
		return m, err
	}
	if asked := q.Question[0]; len(m.Question) != 1 || !strings.EqualFold(m.Question[0].Name, asked.Name) || m.Question[0].Qtype != asked.Qtype {
		return m, errors.New("the response is for another question")
	}
	return m, nil
}
