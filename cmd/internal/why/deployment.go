package why

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

func (d *diagnosis) deployment(dep *appsv1.Deployment) *Object {
	want, status := ptr.Deref(dep.Spec.Replicas, 1), dep.Status
	o := &Object{Kind: "Deployment", Name: dep.Name, Summary: fmt.Sprintf("%d/%d available, %d up to date", status.AvailableReplicas, want, status.UpdatedReplicas)}
	if !d.reconciled(o, dep, status.ObservedGeneration, dep.Spec.Selector) {
		return o
	}
	var progress appsv1.DeploymentCondition
	for _, c := range status.Conditions {
		if c.Type == appsv1.DeploymentProgressing {
			progress = c
		}
	}
	complete := status.UpdatedReplicas == want && status.Replicas == want && status.AvailableReplicas >= want
	switch {
	case complete:
		o.add(step(stageRollout, OK, "complete"))
	case dep.Spec.Paused && (status.UpdatedReplicas < want || status.Replicas > want):
		o.add(step(stageRollout, Blocked, "the rollout is paused").withFix("Resume it: " + d.kubectl("rollout", "resume", "deployment/"+dep.Name)))
	case progress.Reason == "ReplicaSetCreateError":
		o.add(createFailure(progress.Message))
	case progress.Status == corev1.ConditionFalse:
		o.add(step(stageRollout, Blocked, "%s", progress.Message).withFix("Fix the new pods, or roll back: " + d.kubectl("rollout", "undo", "deployment/"+dep.Name)))
	default:
		o.add(incompleteRollout(dep.Spec.MinReadySeconds))
	}
	replicaSets, _ := controlled(o, "ReplicaSets", d.read.ReplicaSets, dep, dep.Spec.Selector)
	if len(replicaSets) == 0 {
		return o
	}
	// Older revisions are being replaced, so their pods matter only if the rollout waits for their deletion.
	newest := slices.MaxFunc(replicaSets, func(a, b *appsv1.ReplicaSet) int { return cmp.Compare(revision(a), revision(b)) })
	o.Children = append(o.Children, d.replicaSet(newest))
	if !complete && status.UpdatedReplicas == 0 && dep.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType {
		d.terminatingPods(o, dep.Spec.Selector)
	}
	return o
}

func revision(rs *appsv1.ReplicaSet) int {
	n, _ := strconv.Atoi(rs.Annotations["deployment.kubernetes.io/revision"]) // without one, it is the oldest
	return n
}

func (d *diagnosis) replicaSet(rs *appsv1.ReplicaSet) *Object {
	want := ptr.Deref(rs.Spec.Replicas, 1)
	o := &Object{Kind: "ReplicaSet", Name: rs.Name, Summary: fmt.Sprintf("%d/%d ready", rs.Status.ReadyReplicas, want)}
	if !d.reconciled(o, rs, rs.Status.ObservedGeneration, rs.Spec.Selector) {
		return o
	}
	all, ok := controlled(o, "pods", d.read.Pods, rs, rs.Spec.Selector)
	if !ok {
		return o
	}
	pods := filter(all, active)
	s := created(len(pods), want)
	for _, c := range rs.Status.Conditions {
		if c.Type == appsv1.ReplicaSetReplicaFailure && c.Status == corev1.ConditionTrue && len(pods) != int(want) {
			s = createFailure(c.Message)
		}
	}
	o.add(s)
	if s.State == Waiting {
		pods = append(pods, lastFailed(all)...) // a kubelet may be rejecting each replacement
	}
	d.pods(o, pods)
	return o
}
