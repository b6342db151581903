package controllers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/clock"

	"github.com/skiff-k8s/skiff/controllers/controller"
	"github.com/skiff-k8s/skiff/controllers/csr"
	"github.com/skiff-k8s/skiff/controllers/podautoscaler"
)

// Clients are one user's.
type Clients struct {
	Kubernetes kubernetes.Interface
	Metadata   metadata.Interface
}

// Config of a manager.
type Config struct {
	Clients
	// As returns the clients of a ServiceAccount in kube-system, so that each controller
	// has its own rights; nil: all use Clients.
	As func(account string) Clients
	// Informers are started by the manager; handlers are added when it runs.
	Informers informers.SharedInformerFactory
	Discovery discovery.DiscoveryInterface

	// Disabled controllers do not run; names as in Table.
	Disabled []string

	ClusterCIDRs []netip.Prefix // pod network, one per IP family
	NodeMasks    []int
	RootCA       []byte // PEM, published as kube-root-ca.crt
	// ClientCA signs client certificates (of kubelets and users), ServingCA kubelets'
	// serving certificates. Without either the signing controller does not run.
	ClientCA, ServingCA csr.CA
	SigningDuration     time.Duration // 0: a year
	// APIServer holds the names that kubelets must not get certificates for.
	APIServer csr.APIServer
	// SignToken issues the token of a ServiceAccount token Secret. If nil, they stay empty.
	SignToken func(*corev1.ServiceAccount, *corev1.Secret) (string, error)
	// NodeGrace is how long a kubelet may be silent (--node-monitor-grace-period); 0: 50 s.
	NodeGrace time.Duration
	// Autoscaling are the settings of horizontal pod autoscaling; zero: upstream's defaults.
	Autoscaling podautoscaler.Settings

	Clock  clock.WithTickerAndDelayedExecution
	Logger *slog.Logger
}

// Manager runs the controllers.
type Manager struct {
	cfg   Config
	specs []controller.Spec
	ready chan struct{}
}

// New checks the configuration and starts nothing.
func New(cfg Config) (*Manager, error) {
	if cfg.Clock == nil {
		cfg.Clock = clock.RealClock{}
	}
	if cfg.Kubernetes == nil || cfg.Informers == nil || cfg.Logger == nil {
		return nil, errors.New("controllers: Clients.Kubernetes, Informers and Logger are required")
	}
	m := &Manager{cfg: cfg, ready: make(chan struct{})}
	for _, e := range Table() {
		m.specs = append(m.specs, m.spec(e))
	}
	var err error
	if m.specs, err = controller.Enabled(m.specs, cfg.Disabled, cfg.Logger); err != nil {
		return nil, fmt.Errorf("controllers: %w", err)
	}
	return m, nil
}

// WaitReady returns when all controllers run.
func (m *Manager) WaitReady(ctx context.Context) error {
	select {
	case <-m.ready:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Run makes and runs all controllers until ctx ends. It runs once: informers cannot be
// handed back. The first controller to fail ends the others.
func (m *Manager) Run(ctx context.Context) error {
	return controller.Manager{
		Specs: m.specs, Client: m.cfg.Kubernetes, Informers: m.cfg.Informers, Logger: m.cfg.Logger,
		Started: func() { close(m.ready) },
	}.Run(ctx)
}

func (m *Manager) spec(e Entry) controller.Spec {
	s := controller.Spec{Name: e.Name, EventSource: cmp.Or(e.Account, e.Name), New: func(events record.EventRecorder) (controller.Controller, error) {
		return e.make(&m.cfg, m.base(e, events))
	}}
	if e.skip != nil {
		s.Skip = func() string { return e.skip(&m.cfg) }
	}
	return s
}

func (m *Manager) base(e Entry, events record.EventRecorder) controller.Config {
	clients := m.cfg.Clients
	if m.cfg.As != nil && e.Account != "" {
		clients = m.cfg.As(e.Account)
	}
	return controller.Config{
		Client:    clients.Kubernetes,
		Metadata:  clients.Metadata,
		Informers: m.cfg.Informers,
		Discovery: m.cfg.Discovery,
		Events:    events,
		Clock:     m.cfg.Clock,
		Logger:    m.cfg.Logger,
	}
}
