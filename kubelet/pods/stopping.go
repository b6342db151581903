package pods

import (
	"context"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/internal/panics"
	"github.com/skiff-k8s/skiff/kubelet/cri"
)

// whileStopping runs stop, which may take a whole grace period, and serves the pod meanwhile:
// probe results and container exits reach its status, and its volumes and tokens stay current.
// stop runs in another goroutine and must not touch the worker's state.
// replaced are the containers that the caller starts again afterwards.
func (w *worker) whileStopping(ctx context.Context, replaced []kill, stop func() error) error {
	ctx, stopped := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() {
		defer stopped()
		result <- panics.Call(w.log, workerComponent, stop)
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return <-result
		case <-w.wake:
			w.again(time.Now()) // the cause may need a full step as well
		case <-timer.C:
		}
		var next time.Time
		err := panics.Call(w.log, workerComponent, func() (err error) {
			next, err = w.serve(ctx, replaced)
			return err
		})
		if err != nil && ctx.Err() == nil {
			w.log.Debug("update stopping pod", "error", err)
			next = time.Now().Add(serveRetry)
		}
		if next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(next))
		}
	}
}

const serveRetry = 2 * time.Second

// serve updates the status and volumes of a pod without starting anything. It returns when the
// volumes are next due, or the zero time.
func (w *worker) serve(ctx context.Context, replaced []kill) (time.Time, error) {
	w.mu.Lock()
	pod, gone, ending := w.pod, w.gone, w.ending()
	w.mu.Unlock()
	if gone {
		return time.Time{}, nil // the node may no longer read the pod's objects
	}
	rt, err := w.m.cfg.CRI.PodStatus(ctx, w.uid)
	if err != nil {
		return time.Time{}, err
	}
	w.preStops.cancelExited(rt)
	if !anyContainerRuns(rt) {
		return time.Time{}, nil // the final status follows
	}
	pod = w.resize.granted.with(pod)
	w.setProbes(pod, rt, ending)
	w.publishStopping(pod, rt, replaced)
	w.m.cfg.Objects.Register(pod)
	return w.m.cfg.Volumes.Setup(ctx, pod)
}

// publishStopping publishes the status, unless a container that is being replaced shows an exit
// that its restart policy makes final: the API server would then reject the replacement's status.
func (w *worker) publishStopping(pod *corev1.Pod, rt *cri.Pod, replaced []kill) {
	exitLooksFinal := func(k kill) bool {
		run := rt.Find(k.Container.Name)
		return run != nil && run.State == cri.StateExited && !restartsAfter(pod, k.Container, run.ExitCode)
	}
	if !slices.ContainsFunc(replaced, exitLooksFinal) {
		w.publishLive(pod, w.makeStatus(pod, rt, false))
	}
}

// stopPod is killPod for a pod that is served until its containers exit.
func (w *worker) stopPod(ctx context.Context, pod *corev1.Pod, rt *cri.Pod, grace *int64) error {
	if !anyContainerRuns(rt) {
		return w.killPod(ctx, pod, rt, grace)
	}
	return w.whileStopping(ctx, nil, func() error { return w.killPod(ctx, pod, rt, grace) })
}

// publishLive publishes the status of a pod that has not fully stopped. It withholds a terminal
// phase, on which controllers would replace the pod.
func (w *worker) publishLive(pod *corev1.Pod, st corev1.PodStatus) {
	if terminalPhase(st.Phase) && !terminalPhase(pod.Status.Phase) {
		st.Phase = w.oldStatus(pod).Phase
	}
	w.publish(pod, st, false)
}

// preStops tracks the running preStop sleeps by container ID, so that a sleep does not delay the
// pod's deletion after its container has exited.
type preStops struct {
	mu     sync.Mutex
	cancel map[string]context.CancelFunc
}

// start returns the context for a container's hook. The caller must call done.
func (p *preStops) start(ctx context.Context, id string) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cancel == nil {
		p.cancel = map[string]context.CancelFunc{}
	}
	p.cancel[id] = cancel
	return ctx, func() {
		cancel()
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.cancel, id)
	}
}

func (p *preStops) cancelExited(rt *cri.Pod) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range rt.Containers {
		if cancel := p.cancel[c.ID]; cancel != nil && c.State == cri.StateExited {
			cancel()
		}
	}
}

func anyContainerRuns(rt *cri.Pod) bool {
	return slices.ContainsFunc(rt.Containers, func(c *cri.Container) bool { return c.State == cri.StateRunning })
}
