package why

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/utils/ptr"
)

// container pairs a container's spec with its status.
type container struct {
	*corev1.Container
	status corev1.ContainerStatus
	init   bool
}

// containersOf returns a pod's containers in the order in which they start.
func containersOf(p *corev1.Pod) []container {
	statuses := map[string]corev1.ContainerStatus{}
	for _, s := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		statuses[s.Name] = s
	}
	var all []container
	for i, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		all = append(all, container{&c, statuses[c.Name], i < len(p.Spec.InitContainers)})
	}
	return all
}

func (c container) String() string {
	if c.init {
		return "init container " + c.Name
	}
	return "container " + c.Name
}

func (c container) sidecar() bool {
	return c.init && ptr.Deref(c.RestartPolicy, "") == corev1.ContainerRestartPolicyAlways
}

// waitError returns the reason why the container waits, unless it is just being created.
func (c container) waitError() string {
	if w := c.status.State.Waiting; w != nil && w.Reason != "ContainerCreating" && w.Reason != "PodInitializing" {
		return w.Reason
	}
	return ""
}

func (c container) attempted() bool {
	return c.status.State.Running != nil || c.status.State.Terminated != nil || c.waitError() != ""
}

// mayExit reports whether a successful exit is final.
func (c container) mayExit(p *corev1.Pod) bool {
	if c.RestartPolicy != nil {
		return *c.RestartPolicy != corev1.ContainerRestartPolicyAlways
	}
	return c.init || p.Spec.RestartPolicy != corev1.RestartPolicyAlways
}

// crashLooping detects a container that is between two crashes: it has restarted repeatedly
// and has not yet outlived its previous, short run.
func (d *diagnosis) crashLooping(c container) bool {
	const stableRun = 10 * time.Minute // the kubelet resets its back-off after this
	running, last := c.status.State.Running, c.status.LastTerminationState.Terminated
	if running == nil || last == nil || c.status.RestartCount < 2 {
		return false
	}
	ran := last.FinishedAt.Sub(last.StartedAt.Time)
	return ran < stableRun && d.now.Sub(running.StartedAt.Time) < ran+patience
}

// containers adds the pull, start and probe steps of the container in the worst state.
func (d *diagnosis) containers(o *Object, p *corev1.Pod, h history) bool {
	var worst Step
	var images, names []string
	for _, c := range containersOf(p) {
		if s := d.container(p, c, h); s.State > worst.State {
			worst = s
		}
		if c.attempted() && !slices.Contains(images, c.Image) && !pullFailed(c) {
			images = append(images, c.Image)
		}
		if c.status.RestartCount > 0 {
			names = append(names, fmt.Sprintf("%s (restarts: %d)", c, c.status.RestartCount))
		} else if c.attempted() {
			names = append(names, c.String())
		}
	}
	if worst.Stage != stagePull && len(images) > 0 {
		o.add(step(stagePull, OK, "%s", joinFew(images)))
		if worst.Stage != stageStart {
			o.add(step(stageStart, OK, "%s", joinFew(names)))
		}
	}
	return worst.State == OK || o.add(worst)
}

// container returns the step at which c is held, or the zero Step.
func (d *diagnosis) container(p *corev1.Pod, c container, h history) Step {
	state, last := c.status.State, c.status.LastTerminationState.Terminated
	switch {
	case c.sidecar() && finished(p): // stopped by the kubelet, so its exit code means nothing
		return Step{}
	case pullFailed(c):
		return pullFailure(c, h)
	case state.Terminated != nil:
		if state.Terminated.ExitCode == 0 && c.mayExit(p) {
			return Step{}
		}
		return d.exit(p, c, state.Terminated, h)
	case last != nil && c.waitError() == "CrashLoopBackOff", d.crashLooping(c):
		return d.exit(p, c, last, h)
	case c.waitError() != "":
		message := state.Waiting.Reason + ": " + state.Waiting.Message
		return step(stageStart, Blocked, "%s: %s", c, message).withFix(fixFor(startFixes, message))
	case state.Running == nil:
		if e := h.about(c.Name, "image"); e != nil && e.Reason == "Pulling" {
			return step(stagePull, Waiting, "%s: pulling %s", c, c.Image)
		}
		return step(stageStart, Waiting, "%s has not started yet", c).withFix("Check its postStart hook, if any, and the kubelet's log on the node.")
	case c.init && !c.sidecar():
		s := step(stageStart, Waiting, "%s has been running for %s", c, duration.HumanDuration(max(0, d.now.Sub(state.Running.StartedAt.Time))))
		s.log = &logSource{pod: p.Name, container: c.Name}
		return s.withFix("Find out what it waits for: " + d.kubectl("logs", p.Name, "-c", c.Name))
	case !c.status.Ready:
		return d.unready(c, h)
	}
	return Step{}
}

func pullFailed(c container) bool {
	reason := c.waitError()
	return strings.Contains(reason, "Image") || reason == "RegistryUnavailable" || reason == "SignatureValidationFailed"
}

func pullFailure(c container, h history) Step {
	w := c.status.State.Waiting
	message := w.Reason + ": " + w.Message
	// Older kubelets omit the cause from the back-off message.
	if e := h.about(c.Name, strings.ToLower(fmt.Sprintf("failed to pull image %q", c.Image))); e != nil && w.Reason == "ImagePullBackOff" {
		message = w.Reason + ": " + e.Message
	}
	s := step(stagePull, Blocked, "%s: %s", c, message).withFix(fixFor(pullFixes, message))
	if e := h.latest("FailedToRetrieveImagePullSecret"); e != nil {
		s.Details = []string{e.Message}
	}
	return s
}

// exit explains why a container stopped.
func (d *diagnosis) exit(p *corev1.Pod, c container, t *corev1.ContainerStateTerminated, h history) Step {
	switch t.Reason {
	case "OOMKilled":
		if limit := c.Resources.Limits.Memory(); !limit.IsZero() {
			return step(stageStart, Blocked, "%s ran out of memory (limit %s)", c, limit).withFix("Raise the memory limit, or reduce the application's memory use.")
		}
		return step(stageStart, Blocked, "%s ran out of memory", c).withFix("Set a memory request that covers its use, or free memory on the node.")
	case "StartError", "ContainerCannotRun":
		return step(stageStart, Blocked, "%s cannot start: %s", c, t.Message).withFix(fixFor(startFixes, t.Message))
	}
	if s, ok := killedByKubelet(c, t, h); ok {
		return s
	}
	s := step(stageStart, Blocked, "%s exited with code %d (restarts: %d)", c, t.ExitCode, c.status.RestartCount)
	if t.Message != "" {
		s.Details = []string{"termination message: " + t.Message}
	}
	// While a container waits to restart, its current log is that of the run that failed.
	s.log = &logSource{p.Name, c.Name, c.status.State.Running != nil}
	switch t.ExitCode {
	case 0:
		return s.withFix("Keep the main process in the foreground, or use a Job for work that finishes.")
	case 126, 127:
		return s.withFix("Check that every command it runs exists in the image and is executable.")
	}
	args := []string{"logs", p.Name, "-c", c.Name}
	if s.log.previous {
		args = append(args, "--previous")
	}
	return s.withFix("Correct the error in the application's log: " + d.kubectl(args...))
}
