package property

import (
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/api"
	clusterdns "github.com/skiff-k8s/skiff/network/dns"
	"github.com/skiff-k8s/skiff/network/policy"
	"github.com/skiff-k8s/skiff/proxy"
	"github.com/skiff-k8s/skiff/proxy/nftables"
)

const networkSurroundings = `
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}
- {apiVersion: v1, kind: Service, metadata: {name: canary}, spec: {ports: [{port: 1}]}}
- {apiVersion: v1, kind: Pod, metadata: {name: canary, labels: {app: web}}, spec: {nodeName: node-0, containers: [{name: c, image: i}]}}
`

// TestPropertyNetwork feeds the proxy, the policy enforcer and the DNS server. The kernel must accept
// every rule, and an ordinary Service and pod must be served whatever else exists.
func TestPropertyNetwork(t *testing.T) {
	t.Parallel()
	Run(t, func(r *Round) {
		c := startAPIServer(t, r)
		fixed := c.Parse(networkSurroundings)
		for _, obj := range fixed {
			r.Await("the API server to accept "+obj.GetName(), func() bool { return c.Create(obj) == nil })
		}
		pod := c.Get(fixed[2])
		strict := r.Logger(func(string) bool { return true })
		shared := c.informers()
		tables := must(nftables.New(nftables.Config{Table: "services", ServiceCIDRs: serviceCIDRs, PodCIDRs: podCIDRs, Logger: strict}))
		backend := &checkedBackend{Backend: tables, round: r}
		services := must(proxy.New(proxy.Config{NodeName: "node-0", Informers: shared, Backend: backend, Families: tables.Families(), Logger: slog.Default()}))
		services.SetZone("0")
		resolver := must(clusterdns.New(clusterdns.Config{Domain: "cluster.local", Informers: shared, Logger: strict})) // no upstream resolvers
		enforcer := must(policy.New(policy.Config{NodeName: "node-0", Client: c.admin, Table: "policies", PodCIDRs: podCIDRs, Logger: strict}))
		c.startInformers(shared)
		r.Start(t, "proxy", services.Run)
		r.Start(t, "policy enforcer", enforcer.Run)

		check := func(objects []api.Object) {
			canary := c.Get(fixed[1]).(*corev1.Service)
			canary.Spec.Ports[0].Port++
			r.Must(c.Put(canary, ""))
			r.Await("the proxy to program an ordinary Service", func() bool { return backend.canaryPort.Load() == canary.Spec.Ports[0].Port })
			r.Await("the policies of an ordinary pod", func() bool {
				return enforcer.Admit(t.Context(), "sandbox", pod.GetNamespace(), pod.GetName(), string(pod.GetUID()),
					[]netip.Addr{netip.MustParseAddr("198.51.100.9"), netip.MustParseAddr("2001:db8::9")}) == nil
			})
			r.Await("a DNS answer for an ordinary Service", func() bool { return query(r, resolver, "canary.default.svc.cluster.local.") > 0 })
			for _, obj := range objects {
				if _, ok := obj.(*corev1.Service); ok {
					for _, prefix := range []string{"", "h.", "_http._tcp."} {
						query(r, resolver, prefix+obj.GetName()+".default.svc.cluster.local.")
					}
				}
			}
			query(r, resolver, must(dns.ReverseAddr("198.51.100.1")))
		}
		for range 8 {
			c.NextStream()
			var objects []api.Object
			for _, example := range append(c.Examples("Service", "EndpointSlice", "NetworkPolicy"), c.Examples("Pod")[0]) {
				obj := c.createVariation(example)
				c.SetStatus(obj)
				objects = append(objects, obj)
			}
			check(objects)
			for _, obj := range objects {
				c.Vary(obj, "")
				c.Vary(obj, "status")
			}
			check(objects)
			for _, obj := range objects {
				c.Purge(obj)
			}
		}
	})
}

type checkedBackend struct {
	proxy.Backend
	round      *Round
	canaryPort atomic.Int32
}

func (b *checkedBackend) Apply(changed map[string][]proxy.Port) error {
	if err := b.Backend.Apply(changed); err != nil {
		b.round.Failf("the kernel rejected the rules: %v\nports: %+v", err, changed)
	}
	for _, p := range changed["default/canary"] {
		b.canaryPort.Store(int32(p.Port))
	}
	return nil
}

// query asks for a name's records of every type and returns their number.
func query(r *Round, server dns.Handler, name string) int {
	w := &answerWriter{round: r}
	for _, recordType := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeSRV, dns.TypeCNAME, dns.TypePTR, dns.TypeANY} {
		server.ServeDNS(w, new(dns.Msg).SetQuestion(name, recordType))
	}
	return w.records
}

type answerWriter struct {
	dns.ResponseWriter
	round   *Round
	records int
}

func (w *answerWriter) RemoteAddr() net.Addr { return &net.UDPAddr{} }

func (w *answerWriter) WriteMsg(m *dns.Msg) error {
	if _, err := m.Pack(); err != nil {
		w.round.Failf("a DNS answer cannot be encoded, so the client gets none: %v\n%s", err, m)
	}
	w.records += len(m.Answer)
	return nil
}
