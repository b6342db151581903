package why

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func podCondition(p *corev1.Pod, t corev1.PodConditionType) corev1.PodCondition {
	for _, c := range p.Status.Conditions {
		if c.Type == t {
			return c
		}
	}
	return corev1.PodCondition{}
}

func podIs(p *corev1.Pod, t corev1.PodConditionType) bool {
	return podCondition(p, t).Status == corev1.ConditionTrue
}

func finished(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
}

func terminating(p *corev1.Pod) bool { return p.DeletionTimestamp != nil }

func active(p *corev1.Pod) bool { return !finished(p) && !terminating(p) }

func (d *diagnosis) healthy(p *corev1.Pod) bool {
	return active(p) && podIs(p, corev1.PodReady) && !slices.ContainsFunc(containersOf(p), d.crashLooping)
}

// pod follows a pod's lifecycle up to the first step that has not passed.
func (d *diagnosis) pod(p *corev1.Pod) *Object {
	o := &Object{Kind: "Pod", Name: p.Name, Summary: string(p.Status.Phase)}
	switch {
	case terminating(p):
		d.podDeletion(o, p)
	case p.Status.Phase == corev1.PodSucceeded:
		o.add(step(stageCompletion, OK, "all containers completed"))
	case p.Status.Phase == corev1.PodFailed && (p.Status.Reason != "" || p.Spec.NodeName == ""):
		o.add(podFailure(p))
	case p.Spec.NodeName == "":
		d.unscheduled(o, p)
	default:
		o.add(step(stageScheduling, OK, "assigned to node %s", p.Spec.NodeName))
		var h history
		if !d.healthy(p) {
			if !finished(p) && d.nodeDown(o, p) {
				return o
			}
			h = d.events(o, p)
		}
		if d.setup(o, p, h) && d.containers(o, p, h) {
			o.add(readiness(p))
		}
		if finished(p) && o.State() != Blocked {
			o.add(podFailure(p))
		}
	}
	return o
}

// podFailure explains a failure of the pod as a whole.
func podFailure(p *corev1.Pod) Step {
	s := step(stageNode, Blocked, "%s: %s", cmp.Or(p.Status.Reason, "Failed"), cmp.Or(p.Status.Message, podCondition(p, corev1.DisruptionTarget).Message, "no cause was recorded"))
	switch reason := p.Status.Reason; {
	case reason == "DeadlineExceeded":
		s.Stage = stageCompletion
		return s.withFix("Raise activeDeadlineSeconds and recreate the pod.")
	case reason == "Evicted":
		return s.withFix("Raise the pod's request or limit for this resource, or free it on the node; then recreate the pod.")
	case strings.HasPrefix(reason, "OutOf"):
		return s.withFix("Lower the pod's requests, or remove nodeName so that the scheduler picks a node; then recreate the pod.")
	}
	return s.withFix("Resolve the cause and recreate the pod: a failed pod is never restarted.")
}

// nodeDown reports whether the pod's node is known to be missing or not ready.
func (d *diagnosis) nodeDown(o *Object, p *corev1.Pod) bool {
	name := p.Spec.NodeName
	n, err := d.read.Node(name)
	if apierrors.IsNotFound(err) {
		o.add(step(stageNode, Blocked, "node %s does not exist", name).withFix("Recreate the pod with a valid nodeName, or without one."))
		return true
	}
	if err != nil {
		o.add(unreadable(stageNode, "nodes", err))
		return false
	}
	ready := corev1.NodeCondition{Message: "its kubelet has not reported a status"}
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			ready = c
		}
	}
	if ready.Status == corev1.ConditionTrue {
		return false
	}
	s := step(stageNode, Blocked, "node %s is not ready: %s", name, ready.Message)
	if ready.Status != corev1.ConditionFalse {
		return !o.add(s.withFix("Start the node and its kubelet, or delete the Node if the machine is permanently gone."))
	}
	if p.Spec.HostNetwork && strings.Contains(ready.Message, "NetworkReady=false") {
		// This pod runs regardless, and may be the network plugin that the node waits for.
		s.State = Warning
	}
	return !o.add(s.withFix(fixFor(sandboxFixes, ready.Message)))
}

// setup covers volumes and the sandbox, whose failures appear only in events.
func (d *diagnosis) setup(o *Object, p *corev1.Pod, h history) bool {
	mounted := step(stageVolumes, OK, "%d mounted", len(p.Spec.Volumes))
	if finished(p) {
		return true
	}
	if podIs(p, corev1.PodReadyToStartContainers) || d.healthy(p) {
		return o.add(mounted)
	}
	e := h.failure("FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedCreatePodSandBox", "FailedCreatePodContainer", "NetworkNotReady",
		"SuccessfulAttachVolume", "Pulling", "Pulled", "Started")
	if e == nil && (h.latest("Pulling", "Pulled") != nil || slices.ContainsFunc(containersOf(p), container.attempted)) {
		return o.add(mounted)
	}
	switch {
	case d.claims(o, p) == Blocked:
		return false
	case e == nil:
		return o.add(step(stageSandbox, Waiting, "the kubelet has not yet set up the volumes and the sandbox").withFix("Check the kubelet's log on the node."))
	case e.Reason == "FailedMount" || strings.HasSuffix(e.Reason, "Volume"):
		// Upstream's kubelet alternates between the cause and a generic timeout.
		specific := h.find(func(e *corev1.Event) bool {
			return e.Reason == "FailedAttachVolume" || e.Reason == "FailedMount" && strings.HasPrefix(e.Message, "MountVolume")
		})
		if specific != nil && strings.HasPrefix(e.Message, "Unable to attach or mount") {
			e = specific
		}
		return o.add(step(stageVolumes, Blocked, "%s", e.Message).withFix(fixFor(mountFixes, e.Message)))
	}
	return o.add(step(stageSandbox, Blocked, "%s", e.Message).withFix(fixFor(sandboxFixes, e.Message)))
}

// readiness is the last step of a pod whose containers are all ready.
func readiness(p *corev1.Pod) Step {
	for _, gate := range p.Spec.ReadinessGates {
		if !podIs(p, gate.ConditionType) {
			return step(stageProbes, Blocked, "readiness gate %s is not True", gate.ConditionType).
				withFix("Check the controller that sets this condition, or remove it from readinessGates.")
		}
	}
	if !podIs(p, corev1.PodReady) {
		return step(stageProbes, Waiting, "the kubelet has not marked the pod ready").withFix("Check the kubelet's log on the node.")
	}
	return step(stageProbes, OK, "ready")
}
