package pods

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/api/podfit"
)

// stage is how far a container has come. The values are bits, so one stage can also hold the set
// of stages that a group of containers is in.
type stage uint8

const (
	stageUnstarted  stage = 1 << iota // has never run
	stageStarting                     // runs, but has not passed its startup probe
	stageStarted                      // runs
	stageRestarting                   // exited and will run again
	stageSucceeded                    // exited with 0 and will not run again
	stageFailed                       // exited with an error and will not run again

	stageLive = stageStarting | stageStarted
)

func (s stage) has(other stage) bool { return s&other != 0 }

// stageOf classifies a container. restarts reports whether an exit code leads to another run.
func stageOf(st *corev1.ContainerStatus, restarts func(exitCode int32) bool) stage {
	if st == nil {
		return stageUnstarted
	}
	exit := cmp.Or(st.State.Terminated, st.LastTerminationState.Terminated)
	switch {
	case st.State.Running != nil && ptr.Deref(st.Started, false):
		return stageStarted
	case st.State.Running != nil:
		return stageStarting
	case exit == nil:
		return stageUnstarted
	case exit.Reason == restartingAll || restarts(exit.ExitCode):
		return stageRestarting
	case exit.ExitCode == 0:
		return stageSucceeded
	}
	return stageFailed
}

// phaseOf derives the phase as the Kubernetes documentation of the pod lifecycle defines it:
//
//   - Pending: initialization is under way, or a container has not been set up.
//   - Running: all containers were created, and at least one runs or restarts.
//   - Succeeded: all containers exited successfully and none restarts.
//   - Failed: all containers exited, at least one with an error, or initialization failed.
//
// Exit codes of sidecars do not count. stopped means that the kubelet has stopped the pod, which
// makes the phase terminal unless it is a static pod. initialized means that an app container
// has been created.
func phaseOf(pod *corev1.Pod, statuses []corev1.ContainerStatus, stopped, initialized bool) corev1.PodPhase {
	final := stopped && !isStatic(pod)
	byName := indexStatuses(statuses)
	classify := func(c *corev1.Container) stage {
		return stageOf(byName[c.Name], func(code int32) bool { return !final && restartsAfter(pod, c, code) })
	}
	var inits, sidecars, apps stage
	for i := range pod.Spec.InitContainers {
		if c := &pod.Spec.InitContainers[i]; podfit.Restartable(c) {
			sidecars |= classify(c)
		} else {
			inits |= classify(c)
		}
	}
	for i := range pod.Spec.Containers {
		apps |= classify(&pod.Spec.Containers[i])
	}

	outcome := corev1.PodFailed
	if apps == stageSucceeded && !inits.has(stageFailed) {
		outcome = corev1.PodSucceeded
	}
	initializing := inits.has(stageLive) || !initialized && sidecars.has(stageStarting)
	switch {
	case final, inits.has(stageFailed):
		return outcome
	case initializing, (inits | sidecars | apps).has(stageUnstarted):
		return corev1.PodPending
	case apps.has(stageLive | stageRestarting), sidecars.has(stageLive):
		return corev1.PodRunning
	}
	return outcome
}

func indexStatuses(statuses []corev1.ContainerStatus) map[string]*corev1.ContainerStatus {
	index := make(map[string]*corev1.ContainerStatus, len(statuses))
	for i := range statuses {
		index[statuses[i].Name] = &statuses[i]
	}
	return index
}
