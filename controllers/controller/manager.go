package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/record"

	"github.com/skiff-k8s/skiff/internal/panics"
)

// Spec describes one controller to a Manager.
type Spec struct {
	Name string
	// EventSource is the component that its events name.
	EventSource string
	// Skip, if set, returns why the configuration does not need the controller, or "".
	Skip func() string
	// New creates the controller. It is called before the informers start.
	New func(events record.EventRecorder) (Controller, error)
}

// Enabled returns the specs that are neither disabled by name nor skipped.
func Enabled(specs []Spec, disabled []string, log *slog.Logger) ([]Spec, error) {
	for _, name := range disabled {
		if !slices.ContainsFunc(specs, func(s Spec) bool { return s.Name == name }) {
			return nil, fmt.Errorf("disabled controller %q does not exist", name)
		}
	}
	var enabled []Spec
	for _, s := range specs {
		if slices.Contains(disabled, s.Name) {
			continue
		}
		if s.Skip != nil {
			if reason := s.Skip(); reason != "" {
				log.Info("skipping controller", "controller", s.Name, "reason", reason)
				continue
			}
		}
		enabled = append(enabled, s)
	}
	return enabled, nil
}

// Manager runs controllers that share informers and an event broadcaster.
type Manager struct {
	Specs []Spec
	// Client writes the events.
	Client    kubernetes.Interface
	Informers informers.SharedInformerFactory
	Logger    *slog.Logger
	// Started, if set, is called once all controllers are running.
	Started func()
}

// Run creates and runs the controllers until ctx is canceled or one of them fails. A panic in a
// controller's Run is returned as an error; to restart, the caller needs new informers.
func (m Manager) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer m.Informers.Shutdown()
	defer cancel()
	broadcaster := record.NewBroadcaster(record.WithContext(ctx))
	defer broadcaster.Shutdown()
	broadcaster.StartRecordingToSink(eventSink{ctx, m.Client.CoreV1().Events("")})

	controllers := make([]Controller, len(m.Specs))
	for i, s := range m.Specs {
		c, err := s.New(broadcaster.NewRecorder(scheme.Scheme, corev1.EventSource{Component: s.EventSource}))
		if err != nil {
			return fmt.Errorf("creating %s: %w", s.Name, err)
		}
		controllers[i] = c
	}
	m.Informers.StartWithContext(ctx)

	group, running := errgroup.WithContext(ctx)
	for i, c := range controllers {
		group.Go(func() error { return m.runOne(running, m.Specs[i].Name, c) })
	}
	if m.Started != nil {
		m.Started()
	}
	<-running.Done()
	return group.Wait()
}

func (m Manager) runOne(ctx context.Context, name string, c Controller) error {
	err := panics.Call(m.Logger, name, func() error { return c.Run(ctx) })
	if err == nil && ctx.Err() == nil {
		err = errors.New("stopped unexpectedly")
	}
	if err == nil || errors.Is(err, context.Canceled) {
		return nil
	}
	return fmt.Errorf("running %s: %w", name, err)
}
