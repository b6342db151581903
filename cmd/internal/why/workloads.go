package why

import (
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

const controllerFix = "Check that kube-controller-manager is running, and read its log."

// reconciled reports whether a workload's status is worth following.
func (d *diagnosis) reconciled(o *Object, obj metav1.Object, observed int64, selector *metav1.LabelSelector) bool {
	if obj.GetDeletionTimestamp() != nil {
		d.finalizers(o, obj)
		d.terminatingPods(o, selector)
		return false
	}
	if observed >= obj.GetGeneration() {
		return true
	}
	// A controller that fails to create pods may never write a status.
	if e := d.events(o, obj).failure("FailedCreate", "SuccessfulCreate"); e != nil {
		return o.add(createFailure(e.Message))
	}
	s := step(stageRollout, Waiting, "the controller has not processed the latest change").withFix(controllerFix)
	if observed == 0 {
		s.State = d.overdue(obj.GetCreationTimestamp())
	}
	return o.add(s)
}

func createFailure(message string) Step {
	return step(stageCreate, Blocked, "%s", message).withFix(fixFor(createFixes, message))
}

func created(have int, want int32) Step {
	s := step(stageCreate, OK, "%d/%d pods exist", have, want)
	if have < int(want) {
		s.State = Waiting
	}
	return s
}

// creation is the create step of a controller that reports failures only in events.
func (d *diagnosis) creation(o *Object, obj metav1.Object, have int, want int32) Step {
	if have < int(want) {
		if e := d.events(o, obj).failure("FailedCreate", "SuccessfulCreate"); e != nil {
			return createFailure(e.Message)
		}
	}
	return created(have, want)
}

func incompleteRollout(minReadySeconds int32) Step {
	s := step(stageRollout, Waiting, "not all pods are up to date and available")
	if minReadySeconds > 0 {
		s.Text += fmt.Sprintf(" (minReadySeconds is %d)", minReadySeconds)
	}
	return s
}

func manualRollout() Step {
	return step(stageRollout, Warning, "some pods use an old template, and the update strategy is OnDelete").withFix("Delete the old pods to update them.")
}

// lastFailed returns the newest failed pod, if there is one.
func lastFailed(pods []*corev1.Pod) []*corev1.Pod {
	failed := filter(pods, func(p *corev1.Pod) bool { return p.Status.Phase == corev1.PodFailed })
	slices.SortStableFunc(failed, func(a, b *corev1.Pod) int { return b.CreationTimestamp.Compare(a.CreationTimestamp.Time) })
	return failed[:min(1, len(failed))]
}

func (d *diagnosis) statefulSet(set *appsv1.StatefulSet) *Object {
	want, status := ptr.Deref(set.Spec.Replicas, 1), set.Status
	o := &Object{Kind: "StatefulSet", Name: set.Name, Summary: fmt.Sprintf("%d/%d ready, %d up to date", status.ReadyReplicas, want, status.UpdatedReplicas)}
	if !d.reconciled(o, set, status.ObservedGeneration, set.Spec.Selector) {
		return o
	}
	pods, ok := controlled(o, "pods", d.read.Pods, set, set.Spec.Selector)
	if !ok {
		return o
	}
	var partition int32
	if u := set.Spec.UpdateStrategy.RollingUpdate; u != nil {
		partition = ptr.Deref(u.Partition, 0)
	}
	available := status.AvailableReplicas >= want && status.Replicas == want
	switch {
	case available && status.UpdatedReplicas >= want:
		o.add(step(stageRollout, OK, "complete"))
	case available && set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType:
		o.add(manualRollout())
	case available && status.UpdatedReplicas >= want-partition:
		o.add(step(stageRollout, Warning, "pods below partition %d keep the old template", partition).withFix("Lower the partition to update them."))
	default:
		o.add(incompleteRollout(set.Spec.MinReadySeconds))
	}
	s := d.creation(o, set, len(pods), want)
	if s.State == Waiting && set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement {
		s.Text += "; each is created when the previous one is ready"
	}
	o.add(s)
	d.pods(o, pods)
	for _, child := range o.Children {
		outdated := func(p *corev1.Pod) bool {
			return p.Name == child.Name && active(p) && p.Labels[appsv1.StatefulSetRevisionLabel] != status.UpdateRevision
		}
		if partition == 0 && child.State() == Blocked && slices.ContainsFunc(pods, outdated) {
			child.add(step(stageRollout, Blocked, "the pod uses an old template, and the rollout waits for it").
				withFix("If the template is already corrected, delete the pod: " + d.kubectl("delete", "pod", child.Name)))
		}
	}
	return o
}

func (d *diagnosis) daemonSet(set *appsv1.DaemonSet) *Object {
	want, status := set.Status.DesiredNumberScheduled, set.Status
	o := &Object{Kind: "DaemonSet", Name: set.Name, Summary: fmt.Sprintf("%d/%d ready, %d up to date", status.NumberReady, want, status.UpdatedNumberScheduled)}
	if !d.reconciled(o, set, status.ObservedGeneration, set.Spec.Selector) {
		return o
	}
	switch available := status.NumberAvailable >= want; {
	case want == 0:
		o.add(step(stageScheduling, Blocked, "no node is eligible").withFix("Label a node to match, or correct the template's nodeSelector, affinity or tolerations."))
		return o
	case available && status.UpdatedNumberScheduled >= want:
		o.add(step(stageRollout, OK, "complete"))
	case available && set.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType:
		o.add(manualRollout())
	default:
		o.add(incompleteRollout(set.Spec.MinReadySeconds))
	}
	if pods, ok := controlled(o, "pods", d.read.Pods, set, set.Spec.Selector); ok {
		o.add(d.creation(o, set, len(pods), want))
		d.pods(o, pods)
	}
	return o
}
