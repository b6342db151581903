package why

import (
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

func jobCondition(j *batchv1.Job, anyOf ...batchv1.JobConditionType) *batchv1.JobCondition {
	for _, c := range j.Status.Conditions {
		if c.Status == corev1.ConditionTrue && slices.Contains(anyOf, c.Type) {
			return &c
		}
	}
	return nil
}

func (d *diagnosis) job(j *batchv1.Job) *Object {
	o := &Object{Kind: "Job", Name: j.Name, Summary: fmt.Sprintf("%d active, %d succeeded, %d failed", j.Status.Active, j.Status.Succeeded, j.Status.Failed)}
	manager := ptr.Deref(j.Spec.ManagedBy, batchv1.JobControllerName)
	switch failed := jobCondition(j, batchv1.JobFailed, batchv1.JobFailureTarget); {
	case j.DeletionTimestamp != nil:
		d.finalizers(o, j)
		d.terminatingPods(o, j.Spec.Selector)
	case jobCondition(j, batchv1.JobComplete) != nil:
		o.add(step(stageCompletion, OK, "complete"))
	case failed != nil:
		pods, ok := controlled(o, "pods", d.read.Pods, j, j.Spec.Selector)
		fix := "Fix the failing pod, then recreate the Job: a failed Job is not retried."
		if failed.Reason == batchv1.JobReasonDeadlineExceeded {
			fix, pods = "Recreate the Job with a higher activeDeadlineSeconds.", filter(pods, func(p *corev1.Pod) bool { return !terminating(p) })
		} else if ok && len(pods) == 0 {
			fix = "Its pods were deleted. Recreate the Job with restartPolicy Never to keep failed pods and their logs."
		}
		o.add(step(stageCompletion, Blocked, "%s: %s", failed.Reason, failed.Message).withFix(fix))
		d.pods(o, lastFailed(pods))
	case ptr.Deref(j.Spec.Suspend, false):
		o.add(step(stageCreate, Blocked, "the Job is suspended").
			withFix("Unless a queue manages it, resume it: " + d.kubectl("patch", "job", j.Name, "-p", `{"spec":{"suspend":false}}`)))
	case ptr.Deref(j.Spec.Parallelism, 1) == 0:
		o.add(step(stageCreate, Blocked, "parallelism is 0").withFix("Set spec.parallelism to 1 or more."))
	case manager != batchv1.JobControllerName:
		o.add(step(stageCompletion, Waiting, "the Job is managed by %s", manager).withFix("Check that controller."))
	default:
		d.runningJob(o, j)
	}
	return o
}

func (d *diagnosis) runningJob(o *Object, j *batchv1.Job) {
	all, ok := controlled(o, "pods", d.read.Pods, j, j.Spec.Selector)
	if !ok {
		return
	}
	pods := filter(all, active)
	want := ptr.Deref(j.Spec.Parallelism, 1)
	if j.Spec.Completions != nil {
		want = min(want, max(0, *j.Spec.Completions-j.Status.Succeeded))
	} else if j.Status.Succeeded > 0 {
		want = int32(len(pods)) // a work queue starts no pods after the first success
	}
	s := d.creation(o, j, len(pods), want)
	if s.State == Waiting && j.Status.StartTime == nil {
		s = step(stageCreate, d.overdue(j.CreationTimestamp), "the controller has not started the Job").withFix(controllerFix)
	}
	o.add(s)
	o.add(step(stageCompletion, Waiting, "the Job has not finished"))
	if len(pods) == 0 {
		pods = filter(all, terminating)
	}
	if len(pods) == 0 && want > 0 {
		pods = lastFailed(all)
	}
	d.pods(o, pods)
}
