package dns

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
)

// unsynced returns a server past its startup grace, and a function that syncs its informers.
func unsynced(t *testing.T, upstreams ...string) (*Server, func()) {
	t.Helper()
	f := informers.NewSharedInformerFactory(cluster(), 0)
	s, err := New(Config{Domain: "cluster.local", Informers: f, Upstreams: upstreams, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s.started = time.Time{}
	return s, func() {
		f.Start(t.Context().Done())
		f.WaitForCacheSync(t.Context().Done())
	}
}

// resolver serves n addresses with rcode, and counts queries. A negative rcode never answers.
func resolver(t *testing.T, rcode, n int) (string, *atomic.Int32) {
	t.Helper()
	s, _ := unsynced(t)
	l, err := s.Listen(netip.MustParseAddrPort("127.0.0.2:0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.udp.Close(); l.tcp.Close() })
	var queries atomic.Int32
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, r *dns.Msg) {
		if queries.Add(1); rcode < 0 {
			return
		}
		m := new(dns.Msg).SetRcode(r, rcode)
		for i := range n {
			m.Answer = append(m.Answer, &dns.A{Hdr: dns.RR_Header{Name: r.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 600}, A: net.IPv4(192, 0, 2, byte(i))})
		}
		if w.RemoteAddr().Network() == "udp" {
			m.Truncate(dns.MinMsgSize)
		}
		_ = w.WriteMsg(m)
	})
	go func() { _ = dns.ActivateAndServe(nil, l.udp, handler) }()
	go func() { _ = dns.ActivateAndServe(l.tcp, nil, handler) }()
	return l.Addr().String(), &queries
}

func lookup(s *Server, network, name string, kind uint16) *dns.Msg {
	return s.respond(new(dns.Msg).SetQuestion(name, kind), network, netip.Addr{})
}

func TestNoFalseAnswersBeforeSync(t *testing.T) {
	upstream, _ := resolver(t, dns.RcodeNameError, 0)
	s, sync := unsynced(t, upstream)
	for _, want := range []int{dns.RcodeServerFailure, dns.RcodeSuccess} {
		for name, kind := range map[string]uint16{"web.default.svc.cluster.local.": dns.TypeA, "db.default.svc.cluster.local.": dns.TypeSRV, "4.3.96.10.in-addr.arpa.": dns.TypePTR} {
			if got := lookup(s, "udp", name, kind).Rcode; got != want {
				t.Errorf("%s: %s, want %s", name, dns.RcodeToString[got], dns.RcodeToString[want])
			}
		}
		if got := lookup(s, "udp", "example.test.", dns.TypeA); got.Rcode != dns.RcodeNameError {
			t.Errorf("an outside name was not forwarded: %v", got)
		}
		sync()
	}
}

func TestForwardedAnswersAreCachedTruncatedAndShuffled(t *testing.T) {
	upstream, queries := resolver(t, dns.RcodeSuccess, 100)
	s, _ := unsynced(t, upstream)
	first := map[string]bool{}
	for range 10 {
		m := lookup(s, "udp", "Example.test.", dns.TypeA)
		if wire, err := m.Pack(); err != nil || len(wire) > dns.MinMsgSize || !m.Truncated || m.Question[0].Name != "Example.test." {
			t.Fatalf("%d bytes, %v: %v", len(wire), err, m)
		}
		first[m.Answer[0].(*dns.A).A.String()] = true
	}
	if m := lookup(s, "tcp", "example.test.", dns.TypeA); len(m.Answer) != 100 || m.Truncated || len(first) == 1 || queries.Load() != 2 {
		t.Errorf("%d answers over TCP, %d different first ones, %d upstream queries", len(m.Answer), len(first), queries.Load())
	}
	other, _ := resolver(t, dns.RcodeSuccess, 1)
	s.SetUpstreams([]string{other})
	if m := lookup(s, "udp", "example.test.", dns.TypeA); len(m.Answer) != 1 {
		t.Errorf("the new upstream was not asked: %v", m)
	}
}

func TestFailover(t *testing.T) {
	silent, _ := resolver(t, -1, 0)
	refusing, _ := resolver(t, dns.RcodeRefused, 0)
	good, _ := resolver(t, dns.RcodeSuccess, 1)
	s, _ := unsynced(t, silent, refusing, good)
	if m := lookup(s, "udp", "example.test.", dns.TypeA); len(m.Answer) != 1 {
		t.Fatalf("got %v", m)
	}
	for deadline := time.Now().Add(demotion); s.upstreams.Load().order()[0] == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the silent upstream is still asked first")
		}
	}
}

func TestCacheExpiresAndIsBounded(t *testing.T) {
	var c answerCache
	var key query
	s, _ := unsynced(t)
	now := time.Now()
	for i := range maxCached + 10 {
		r := new(dns.Msg).SetQuestion(fmt.Sprintf("n%d.test.", i), dns.TypeA)
		m := new(dns.Msg).SetRcode(r, dns.RcodeNameError)
		key, m.Ns = keyOf(r), []dns.RR{s.soa()}
		c.put(key, m, now)
	}
	if m := c.get(key, now.Add(time.Second)); m == nil || m.Ns[0].Header().Ttl != ttl-1 || len(c.entries) != maxCached {
		t.Errorf("%d entries; got %v", len(c.entries), m)
	}
	if m := c.get(key, now.Add(ttl*time.Second)); m != nil {
		t.Errorf("an expired answer: %v", m)
	}
}

func TestOneClientCannotUseAllForwards(t *testing.T) {
	upstream, _ := resolver(t, dns.RcodeSuccess, 1)
	s, _ := unsynced(t, upstream)
	busy := netip.MustParseAddr("10.244.0.9")
	for range maxForwards {
		s.forwards.acquire(busy)
	}
	r := new(dns.Msg).SetQuestion("example.test.", dns.TypeA)
	if own, other := s.forward(r, busy), s.forward(r, busy.Next()); own.Rcode != dns.RcodeServerFailure || len(other.Answer) != 1 {
		t.Errorf("the busy client got %v, another %v", own, other)
	}
}

// oddView panics for one Service and has another whose alias cannot be encoded.
type oddView struct{ View }

func (v oddView) Service(namespace, name string) *corev1.Service {
	switch name {
	case "panics":
		panic("test")
	case "long":
		return &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: strings.Repeat("a", 200)}}
	}
	return v.View.Service(namespace, name)
}

func TestOneServiceFailsAlone(t *testing.T) {
	s, sync := unsynced(t)
	sync()
	s.zone.view = oddView{s.zone.view}
	l, err := s.Listen(netip.MustParseAddrPort("127.0.0.2:0"))
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = l.Serve(t.Context()) }()
	for name, want := range map[string]int{"panics": dns.RcodeServerFailure, "long": dns.RcodeServerFailure, "web": dns.RcodeSuccess} {
		m, _, err := (&dns.Client{Timeout: time.Minute}).Exchange(new(dns.Msg).SetQuestion(name+".default.svc.cluster.local.", dns.TypeA), l.Addr().String())
		if err != nil || m.Rcode != want {
			t.Errorf("%s: %v, %v", name, m, err)
		}
	}
}
