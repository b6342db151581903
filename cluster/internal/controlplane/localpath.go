package controlplane

import (
	"context"
	"log/slog"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/clock"

	localpathapi "github.com/skiff-k8s/skiff/api/localpath"
	"github.com/skiff-k8s/skiff/cluster/internal/serving"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/controllers/controller"
	provisioner "github.com/skiff-k8s/skiff/controllers/localpath"
	"github.com/skiff-k8s/skiff/internal/panics"
)

// newProvisioner makes what provisions local-path volumes. It stands beside the controllers, as
// external provisioners do, so that it also serves a cluster whose controllers are upstream's.
func newProvisioner(client kubernetes.Interface, shared func() informers.SharedInformerFactory, log *slog.Logger) component.Component {
	run := func(ctx context.Context) error {
		events := record.NewBroadcaster(record.WithContext(ctx))
		defer events.Shutdown()
		events.StartRecordingToSink(&typedcorev1.EventSinkImpl{Interface: client.CoreV1().Events("")})
		factory := shared()
		c, err := provisioner.New(controller.Config{
			Client: client, Informers: factory, Clock: clock.RealClock{}, Logger: log,
			Events: events.NewRecorder(scheme.Scheme, corev1.EventSource{Component: localpathapi.Provisioner}),
		})
		if err != nil {
			return err
		}
		return serving.RunWith(ctx, factory, c)
	}
	return component.Func(func(ctx context.Context) error { return panics.Restart(ctx, log, "local-path-provisioner", run) })
}
