package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// maxExamined limits the pods of a workload for which events, claims and nodes are read.
const maxExamined = 20

// pods adds one pod for each distinct cause to o, or one example if all are healthy.
func (d *diagnosis) pods(o *Object, pods []*corev1.Pod) {
	unhealthy := filter(pods, func(p *corev1.Pod) bool { return !d.healthy(p) })
	if len(unhealthy) == 0 && len(pods) > 0 {
		example := d.pod(pods[0])
		example.Similar = len(pods) - 1
		o.Children = append(o.Children, example)
		return
	}
	var results []*Object
	byCause := map[string]*Object{}
	for _, s := range samplePods(unhealthy) {
		result := d.pod(s.pod)
		_, cause := result.Cause()
		key := fmt.Sprint(cause.State, cause.Stage, strings.ReplaceAll(cause.Fix, " "+s.pod.Name+" ", ""))
		if first := byCause[key]; first != nil {
			first.Similar += 1 + s.similar
			continue
		}
		result.Similar = s.similar
		byCause[key] = result
		results = append(results, result)
	}
	slices.SortStableFunc(results, func(a, b *Object) int {
		return cmp.Or(cmp.Compare(b.State(), a.State()), cmp.Compare(b.Similar, a.Similar))
	})
	omitted := len(unhealthy)
	for _, result := range firstFew(results) {
		o.Children = append(o.Children, result)
		omitted -= 1 + result.Similar
	}
	if omitted > 0 {
		o.add(step(stagePods, Warning, "unhealthy pods in other states, not shown: %d", omitted))
	}
}

type podSample struct {
	pod     *corev1.Pod
	similar int // pods with the same status that are not examined
}

// samplePods picks the oldest pod of each distinct status, then the oldest of the rest.
func samplePods(pods []*corev1.Pod) []*podSample {
	slices.SortStableFunc(pods, func(a, b *corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	var samples []*podSample
	byStatus := map[string]*podSample{}
	for _, p := range pods {
		if key := statusKey(p); byStatus[key] == nil && len(samples) < maxExamined {
			byStatus[key] = &podSample{pod: p}
			samples = append(samples, byStatus[key])
		}
	}
	for _, p := range pods {
		switch first := byStatus[statusKey(p)]; {
		case first == nil || first.pod == p:
		case len(samples) < maxExamined:
			samples = append(samples, &podSample{pod: p})
		default:
			first.similar++
		}
	}
	return samples
}

func statusKey(p *corev1.Pod) string {
	var b strings.Builder
	fmt.Fprintln(&b, p.Status.Phase, p.Status.Reason, terminating(p), p.Spec.NodeName == "", podCondition(p, corev1.PodScheduled).Reason)
	for _, c := range containersOf(p) {
		exit := cmp.Or(c.status.State.Terminated, c.status.LastTerminationState.Terminated, &corev1.ContainerStateTerminated{})
		fmt.Fprintln(&b, c.waitError(), c.attempted(), c.status.Ready, exit.Reason)
	}
	return b.String()
}
