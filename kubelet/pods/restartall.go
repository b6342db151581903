package pods

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/api/podfit"
	"github.com/skiff-k8s/skiff/kubelet/cri"
)

// Restart of all containers in place (KEP-5532): when a container ends with an exit
// code for which a rule says so, all containers of the pod are ended and removed,
// and the pod begins anew in its sandbox. The one that set it off is removed last:
// until then every look at the pod comes to the same conclusion.

const (
	restartingAll        = "RestartingAllContainers"
	restartingAllMessage = "The container is removed because RestartAllContainers in place"
)

// setsOffRestart tells whether the exit code of a container has all restarted.
func setsOffRestart(c *corev1.Container, code int32) bool {
	r := podfit.RestartRule(c, code)
	return r != nil && r.Action == corev1.ContainerRestartRuleActionRestartAllContainers
}

// mayRestartAll tells whether a pod has such a rule at all.
func mayRestartAll(pod *corev1.Pod) bool { return podfit.MayRestartAll(&pod.Spec) }

// toReset are the containers to end and remove, in order; none: nothing set off a
// restart.
func toReset(pod *corev1.Pod, rt *cri.Pod) []*cri.Container {
	if pod.DeletionTimestamp != nil || !mayRestartAll(pod) {
		return nil
	}
	var sources, others []*cri.Container
	collect := func(list []corev1.Container) {
		for i := range list {
			for _, run := range rt.Containers {
				if run.Name != list[i].Name {
					continue
				}
				if run.State == cri.StateExited && setsOffRestart(&list[i], run.ExitCode) {
					sources = append(sources, run)
				} else {
					others = append(others, run)
				}
			}
		}
	}
	collect(pod.Spec.Containers)
	collect(pod.Spec.InitContainers)
	if len(sources) == 0 {
		return nil
	}
	return append(others, sources...)
}
