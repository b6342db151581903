package why

import (
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/utils/ptr"
)

// builtinFinalizers are removed by Kubernetes once their dependents are gone.
var builtinFinalizers = []string{metav1.FinalizerDeleteDependents, metav1.FinalizerOrphanDependents, batchv1.JobTrackingFinalizer, "kubernetes.io/pvc-protection"}

// finalizers explains an object that is being deleted.
func (d *diagnosis) finalizers(o *Object, obj metav1.Object) {
	o.Summary = "Terminating"
	all := obj.GetFinalizers()
	custom := filter(all, func(f string) bool { return !slices.Contains(builtinFinalizers, f) })
	switch {
	case len(custom) > 0:
		o.add(step(stageDeletion, Blocked, "held by finalizers: %s", joinFew(custom)).
			withFix("Check the controller that owns the finalizer. If it is permanently gone, remove the finalizer, which skips its cleanup: " +
				d.kubectl("edit", strings.ToLower(o.Kind)+"/"+o.Name)))
	case len(all) > 0:
		o.add(step(stageDeletion, Waiting, "waiting for Kubernetes to remove finalizers: %s", joinFew(all)))
	default:
		o.add(step(stageDeletion, Waiting, "being deleted"))
	}
}

func (d *diagnosis) terminatingPods(o *Object, selector *metav1.LabelSelector) {
	var pods []*corev1.Pod
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	if err == nil {
		pods, err = d.read.Pods(parsed)
	}
	if err != nil {
		o.add(unreadable(stagePods, "pods", err))
		return
	}
	d.pods(o, filter(pods, terminating))
}

func (d *diagnosis) podDeletion(o *Object, p *corev1.Pod) {
	o.Summary = "Terminating"
	// A pod's deletion timestamp is the end of its grace period.
	switch left := p.DeletionTimestamp.Sub(d.now); {
	case p.Spec.NodeName == "" || ptr.Deref(p.DeletionGracePeriodSeconds, 0) == 0:
		d.finalizers(o, p)
	case d.nodeDown(o, p):
	case left > 0:
		o.add(step(stageDeletion, Waiting, "the containers have %s of their grace period left", duration.HumanDuration(left)).
			withFix("Make the application exit on SIGTERM, or lower terminationGracePeriodSeconds."))
	default:
		s := step(stageDeletion, d.overdue(*p.DeletionTimestamp), "the grace period is over, but the kubelet has not removed the pod")
		if e := d.events(o, p).latest("FailedKillPod"); e != nil {
			s.Details = []string{e.Message}
		}
		o.add(s.withFix("Check the kubelet's log on node " + p.Spec.NodeName + " for containers or volumes that it cannot release."))
	}
}

func (d *diagnosis) claimDeletion(o *Object, c *corev1.PersistentVolumeClaim) {
	pods, _ := d.consumers(o, c)
	var users []string
	for _, p := range pods {
		if p.Spec.NodeName != "" && !terminating(p) {
			users = append(users, p.Name)
		}
	}
	if len(users) > 0 {
		o.add(step(stageDeletion, Blocked, "still used by pods: %s", joinFew(users)).withFix("Delete these pods, or scale down their workload."))
	}
	d.finalizers(o, c)
	d.pods(o, filter(pods, terminating))
}
