package why

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	resourcehelper "k8s.io/component-helpers/resource"
	schedulinghelper "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"
)

// unscheduled explains a pod that has no node.
func (d *diagnosis) unscheduled(o *Object, p *corev1.Pod) {
	if len(p.Spec.SchedulingGates) > 0 {
		var gates []string
		for _, g := range p.Spec.SchedulingGates {
			gates = append(gates, g.Name)
		}
		o.add(step(stageScheduling, Blocked, "held by scheduling gates: %s", joinFew(gates)).
			withFix("Check the controller that owns the gate, or remove it from spec.schedulingGates."))
		return
	}
	claims := d.claims(o, p)
	c := podCondition(p, corev1.PodScheduled)
	message, _, _ := strings.Cut(c.Message, " preemption:")
	switch {
	case claims != OK && strings.Contains(strings.ToLower(message), "persistentvolumeclaim"):
		o.add(step(stageScheduling, Waiting, "%s", message))
	case claims != OK && message == "" && p.Spec.SchedulerName == corev1.DefaultSchedulerName:
		// The scheduler reports nothing while it waits for provisioning.
		o.add(step(stageScheduling, Waiting, "not yet assigned to a node"))
	case p.Status.NominatedNodeName != "":
		o.add(step(stageScheduling, Waiting, "nominated for node %s", p.Status.NominatedNodeName).withFix("Check for preempted pods that are still terminating on that node."))
	case c.Status != corev1.ConditionFalse:
		o.add(step(stageScheduling, d.overdue(p.CreationTimestamp), "scheduler %q has not placed the pod", p.Spec.SchedulerName).
			withFix("Check that this scheduler is running, or correct schedulerName."))
	default:
		d.unschedulable(o, p, message)
	}
}

// unschedulable picks the relevant reason from the scheduler's message and adds the values that it omits.
func (d *diagnosis) unschedulable(o *Object, p *corev1.Pod, message string) {
	s := step(stageScheduling, Blocked, "%s", message)
	nodes, err := d.read.Nodes()
	if err != nil {
		o.add(s.withFix(fixFor(schedulingFixes, message)))
		o.add(unreadable(stageScheduling, "nodes", err))
		return
	}
	affinity := nodeaffinity.GetRequiredNodeAffinity(p)
	selected := filter(nodes, func(n *corev1.Node) bool {
		ok, err := affinity.Match(n)
		return ok && err == nil
	})
	if len(selected) == 0 && len(nodes) > 0 {
		if len(p.Spec.NodeSelector) > 0 {
			s.Details = []string{"nodeSelector: " + labels.Set(p.Spec.NodeSelector).String()}
		}
		o.add(s.withFix(nodeSelectorFix))
		return
	}
	// Reasons that apply only to nodes which the pod does not select are irrelevant.
	relevant := strings.ReplaceAll(message, "Pod's node affinity", "")
	s.Details = shortages(p, selected, message)
	if taints := untolerated(p, selected); len(taints) > 0 {
		s.Details = append(s.Details, "untolerated taints: "+joinFew(taints))
	} else {
		relevant = strings.ReplaceAll(relevant, "taint", "")
	}
	o.add(s.withFix(fixFor(schedulingFixes, relevant)))
}

func shortages(p *corev1.Pod, nodes []*corev1.Node, message string) []string {
	var details []string
	requests := resourcehelper.PodRequests(p, resourcehelper.PodResourcesOptions{})
	short := filter(slices.Sorted(maps.Keys(requests)), func(name corev1.ResourceName) bool { return strings.Contains(message, "Insufficient "+string(name)) })
	for _, name := range firstFew(short) {
		var largest resource.Quantity
		for _, n := range nodes {
			if q := n.Status.Allocatable[name]; q.Cmp(largest) > 0 {
				largest = q
			}
		}
		details = append(details, fmt.Sprintf("the pod requests %s %s; the largest node has %s for all its pods", ptr.To(requests[name]), name, &largest))
	}
	return details
}

// untolerated skips cordoned nodes, which the scheduler reports separately.
func untolerated(p *corev1.Pod, nodes []*corev1.Node) []string {
	taints := sets.New[string]()
	for _, n := range nodes {
		for _, t := range n.Spec.Taints {
			if !n.Spec.Unschedulable && t.Effect != corev1.TaintEffectPreferNoSchedule && !schedulinghelper.TolerationsTolerateTaint(logr.Discard(), p.Spec.Tolerations, &t, true) {
				taints.Insert(t.ToString())
			}
		}
	}
	return sets.List(taints)
}
