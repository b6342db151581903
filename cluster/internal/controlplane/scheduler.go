package controlplane

import (
	"context"
	"fmt"
	"log/slog"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/events"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/serving"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/scheduler"
)

// SchedulerConfig is a scheduler and how it reaches the API.
type SchedulerConfig struct {
	Client kubernetes.Interface
	// Informers makes those that it reads; called when it leads.
	Informers func() informers.SharedInformerFactory
	Election  serving.Election
	// Profiles and PercentageOfNodesToScore as in scheduler.Config.
	Profiles                 []scheduler.Profile
	PercentageOfNodesToScore int32
	// Serve is its secure port.
	Serve  serving.ServeConfig
	Logger *slog.Logger
}

// RunScheduler runs a scheduler alone until ctx ends.
func RunScheduler(ctx context.Context, c SchedulerConfig) error {
	s, err := newScheduler(c)
	if err != nil {
		return err
	}
	return serving.RunServed(ctx, config.Scheduler, s, c.Serve, c.Logger)
}

func newScheduler(c SchedulerConfig) (component.Component, error) {
	return c.Election.Lead(c.Client, c.Logger, func(ctx context.Context) error {
		shared := c.Informers()
		broadcaster := events.NewBroadcaster(&events.EventSinkImpl{Interface: c.Client.EventsV1()})
		if err := broadcaster.StartRecordingToSinkWithContext(ctx); err != nil {
			return fmt.Errorf("record scheduler events: %w", err)
		}
		defer broadcaster.Shutdown()
		s, err := scheduler.New(scheduler.Config{
			Client: c.Client, Informers: shared, Logger: c.Logger,
			Profiles: c.Profiles, PercentageOfNodesToScore: c.PercentageOfNodesToScore,
			Events: broadcaster.NewRecorder(scheme.Scheme, "default-scheduler"),
		})
		if err != nil {
			return err
		}
		return serving.RunWith(ctx, shared, s)
	})
}
