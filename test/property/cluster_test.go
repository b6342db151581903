package property

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/tools/record"
	"k8s.io/cloud-provider/names"
	metricsv1beta1 "k8s.io/metrics/pkg/apis/metrics/v1beta1"
	"k8s.io/utils/clock"

	"github.com/skiff-k8s/skiff/api/builtin"
	"github.com/skiff-k8s/skiff/api/metrics"
	"github.com/skiff-k8s/skiff/apiserver"
	"github.com/skiff-k8s/skiff/apiserver/admission"
	"github.com/skiff-k8s/skiff/apiserver/admission/match"
	"github.com/skiff-k8s/skiff/apiserver/allocate"
	"github.com/skiff-k8s/skiff/apiserver/authn"
	"github.com/skiff-k8s/skiff/apiserver/authz"
	"github.com/skiff-k8s/skiff/apiserver/binding"
	"github.com/skiff-k8s/skiff/apiserver/bootstrap"
	"github.com/skiff-k8s/skiff/apiserver/cacher"
	"github.com/skiff-k8s/skiff/apiserver/crd"
	"github.com/skiff-k8s/skiff/apiserver/eviction"
	"github.com/skiff-k8s/skiff/apiserver/flowcontrol"
	"github.com/skiff-k8s/skiff/apiserver/inproc"
	"github.com/skiff-k8s/skiff/apiserver/lookup"
	apirest "github.com/skiff-k8s/skiff/apiserver/rest"
	"github.com/skiff-k8s/skiff/apiserver/reviews"
	"github.com/skiff-k8s/skiff/apiserver/seams"
	"github.com/skiff-k8s/skiff/cloud"
	"github.com/skiff-k8s/skiff/cloud/baremetal"
	"github.com/skiff-k8s/skiff/controllers"
	"github.com/skiff-k8s/skiff/controllers/controller"
	"github.com/skiff-k8s/skiff/controllers/csr"
	"github.com/skiff-k8s/skiff/controllers/localpath"
	"github.com/skiff-k8s/skiff/scheduler"
	"github.com/skiff-k8s/skiff/store/mem"
)

var (
	serviceCIDRs = []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("2001:db8:1::/112")}
	podCIDRs     = []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24"), netip.MustParsePrefix("2001:db8::/56")}
)

// must is for set-up steps, which do not depend on generated objects.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// cluster is a control plane in one process. It has no webhook caller and no aggregator, the two parts
// that connect to addresses in objects.
type cluster struct {
	Client
	t      *testing.T
	server *apiserver.Server
	caches *cacher.Caches
	admin  kubernetes.Interface
	budget budget
}

func startAPIServer(t *testing.T, r *Round) *cluster {
	log, store, scheme := slog.Default(), mem.New(mem.Config{}), builtin.Scheme()
	r.Must(metrics.AddToScheme(scheme))
	served := append(builtin.Resources(), metrics.Resources()...)
	caches := must(cacher.New(cacher.Config{Store: store, Scheme: scheme, Logger: log}))
	r.Must(apiserver.AddStorage(caches, served))
	c := &cluster{t: t, caches: caches}
	rights := must(authz.New(authz.Config{Caches: caches, NodeRules: must(bootstrap.NodeRules()), Log: log}))
	allocator := must(allocate.New(allocate.Config{Caches: caches, Store: store, Families: allocate.Families(serviceCIDRs), Log: log}))
	standard := must(bootstrap.New(bootstrap.Config{Caches: caches, Store: store, ServiceCIDRs: serviceCIDRs,
		AdvertiseAddress: netip.MustParseAddr("192.0.2.10"), Port: 6443, Log: log}))
	issuer := must(authn.NewIssuer(authn.IssuerConfig{Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), URL: "https://issuer.example"}))
	users := must(authn.New(authn.Config{Issuer: issuer, Caches: caches}))
	endpoints := must(reviews.Endpoints(reviews.Config{Tokens: users, Audiences: users.Audiences(), Authorizer: rights, Rules: rights, Issuer: issuer, Caches: caches}))
	endpoints = append(endpoints, binding.Endpoints(caches, clock.RealClock{})...)
	flow := must(flowcontrol.New(flowcontrol.Config{Caches: caches, Seats: apiserver.MaxInFlight, Log: log}))
	c.server = must(apiserver.New(apiserver.Config{
		Caches: caches, Scheme: scheme, Resources: served, Authorizer: rights, Flow: flow, Logger: log,
		Endpoints: append(endpoints, eviction.Endpoint(caches, clock.RealClock{})),
		Hooks:     []seams.Hooks{allocator.Hooks(), crd.Hooks(clock.RealClock{})},
		Computed:  map[schema.GroupResource]apirest.Computed{metrics.Pods: c.podMetrics, metrics.Nodes: func(context.Context) []runtime.Object { return nil }},
		Admission: must(admission.New(admission.Config{Caches: caches, Authorizer: rights, Scheme: scheme, StorageProtection: true, Log: log,
			Catalog: func() match.Catalog { return c.server.Registry() }})),
	}))
	c.Client = Client{NewGenerator(r), c.server.Transport(&user.DefaultInfo{Name: "admin", Groups: []string{user.SystemPrivilegedGroup, user.AllAuthenticated}})}
	c.admin = must(kubernetes.NewForConfig(restConfig(c.Transport)))

	r.Start(t, "cacher", caches.Run)
	<-caches.Ready()
	r.Start(t, "bootstrap", standard.Run)
	r.Must(standard.WaitReady(t.Context()))
	r.Start(t, "authorizer", rights.Run)
	r.Start(t, "allocator", allocator.Run)
	r.Start(t, "flow control", flow.Run)
	r.Start(t, "CRD controller", must(crd.New(crd.Config{Caches: caches, Registry: c.server.Registry(), Log: log})).Run)
	return c
}

func restConfig(transport http.RoundTripper) *rest.Config {
	return &rest.Config{Host: "http://in-process", QPS: -1, Transport: transport, ContentConfig: rest.ContentConfig{ContentType: runtime.ContentTypeProtobuf,
		AcceptContentTypes: runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON}}
}

func (c *cluster) informers() informers.SharedInformerFactory {
	return inproc.NewInformerFactory(c.caches, c.admin, 0)
}

func (c *cluster) startInformers(shared informers.SharedInformerFactory) {
	shared.StartWithContext(c.t.Context())
	c.t.Cleanup(shared.Shutdown)
}

func (c *cluster) startControllers() {
	log := slog.Default()
	c.budget.renew()
	as := func(account string) controllers.Clients {
		cfg := restConfig(limited{&c.budget, account, c.Transport})
		return controllers.Clients{Kubernetes: must(kubernetes.NewForConfig(cfg)), Metadata: must(metadata.NewForConfig(cfg))}
	}
	certificate, key := c.authority()
	c.round.Start(c.t, "controllers", must(controllers.New(controllers.Config{
		Clients: as("events"), As: as, Discovery: c.admin.Discovery(), Informers: c.informers(), Logger: log,
		ClusterCIDRs: podCIDRs, NodeMasks: []int{28, 64}, RootCA: []byte("CA"), ClientCA: csr.CA{Certificate: certificate, Key: key}, NodeGrace: 3 * time.Minute,
	})).Run)
	c.round.Start(c.t, "cloud controllers", must(cloud.New(cloud.Config{
		Clients: cloud.Clients{Kubernetes: as("cloud").Kubernetes, REST: restConfig(c.Transport)}, Informers: c.informers(), Logger: log,
		Disabled: []string{names.CloudNodeLifecycleController},
		Provider: must(baremetal.New(baremetal.Options{Logger: log, Probe: healthy,
			Config: baremetal.Config{Pools: []baremetal.PoolConfig{{Name: "default", Addresses: []string{"192.0.2.128/25"}}}}})),
	})).Run)
	shared := c.informers()
	placer := must(scheduler.New(scheduler.Config{Client: as("scheduler").Kubernetes, Informers: shared, Logger: log, Seed: 1, Events: &events.FakeRecorder{}}))
	provisioner := must(localpath.New(controller.Config{Client: as("provisioner").Kubernetes, Informers: shared, Logger: log, Clock: clock.RealClock{}, Events: &record.FakeRecorder{}}))
	c.startInformers(shared)
	c.round.Start(c.t, "scheduler", placer.Run)
	c.round.Start(c.t, "provisioner", provisioner.Run)
}

// healthy replaces the load balancer's HTTP probe of nodes.
func healthy(context.Context, string) (bool, error) { return true, nil }

func (c *cluster) pods(ctx context.Context) []*corev1.Pod {
	pods, _ := lookup.CachedList[*corev1.Pod](ctx, c.caches, schema.GroupResource{Resource: "pods"}, metav1.NamespaceDefault) // fails only when ctx is done
	return pods
}

func (c *cluster) podMetrics(ctx context.Context) []runtime.Object {
	var out []runtime.Object
	for _, p := range c.pods(ctx) {
		out = append(out, &metricsv1beta1.PodMetrics{
			ObjectMeta: metav1.ObjectMeta{Name: p.Name, Namespace: p.Namespace, Labels: p.Labels}, Timestamp: metav1.Now(), Window: metav1.Duration{Duration: time.Second},
			Containers: []metricsv1beta1.ContainerMetrics{{Name: "c", Usage: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("6m")}}},
		})
	}
	return out
}

// budget limits each controller's writes between two renewals. Some valid objects ask for endless work,
// such as two billion replicas: a controller must back off when its writes fail, so the cluster still
// comes to rest.
type budget struct {
	mu    sync.Mutex
	spent map[string]int
}

func (b *budget) renew() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent = map[string]int{}
}

func (b *budget) allows(account, method string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent[account+method]++
	if method == http.MethodPost && account != "scheduler" {
		return b.spent[account+method] <= 6
	}
	return method == http.MethodGet || b.spent[account+method] <= 60
}

type limited struct {
	*budget
	account string
	next    http.RoundTripper
}

func (l limited) RoundTrip(req *http.Request) (*http.Response, error) {
	if !l.allows(l.account, req.Method) {
		return nil, errors.New("write budget exceeded")
	}
	return l.next.RoundTrip(req)
}
