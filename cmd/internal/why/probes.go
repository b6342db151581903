package why

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// unready explains a running container that is not ready.
func (d *diagnosis) unready(c container, h history) Step {
	name, probe := "readiness", c.ReadinessProbe
	if c.StartupProbe != nil && !ptr.Deref(c.status.Started, false) {
		name, probe = "startup", c.StartupProbe
	}
	if probe == nil {
		return step(stageProbes, Waiting, "%s is not yet marked ready", c)
	}
	s := probeStep(c, name, "has not passed", h)
	allowed := float64(probe.InitialDelaySeconds) + float64(probe.PeriodSeconds)*float64(probe.FailureThreshold)
	if d.now.Sub(c.status.State.Running.StartedAt.Time).Seconds() <= allowed {
		s.State = Waiting
	}
	return s
}

// killedByKubelet attributes an exit to a failed probe or hook.
func killedByKubelet(c container, t *corev1.ContainerStateTerminated, h history) (Step, bool) {
	// Events are rate limited, so an older one counts too if the exit code fits a signal.
	explains := func(e *corev1.Event) bool {
		return e != nil && (!lastSeen(e).Before(t.StartedAt.Time) || t.ExitCode == 0 || t.ExitCode == 137 || t.ExitCode == 143)
	}
	for _, name := range []string{"liveness", "startup"} {
		if explains(h.about(c.Name, "failed "+name+" probe")) {
			return probeStep(c, name, "was killed for failing", h), true
		}
	}
	if explains(h.about(c.Name, "poststarthook")) {
		return step(stageStart, Blocked, "the postStart hook of %s failed", c).withFix(postStartFix), true
	}
	return Step{}, false
}

func probeStep(c container, name, verb string, h history) Step {
	s := step(stageProbes, Blocked, "%s %s its %s probe", c, verb, name)
	var message string
	if e := cmp.Or(h.about(c.Name, name+" probe failed"), h.about(c.Name, name+" probe errored")); e != nil {
		message = e.Message
		s.Details = []string{message}
	}
	return s.withFix(fixFor(probeFixes, message))
}
