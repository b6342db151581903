package podfit

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// ShouldRestart reports whether a container that exited with exitCode runs again.
//
// A container inherits the pod's restartPolicy unless it sets its own. Only then may it have
// restartPolicyRules, which add exit codes to those that the policy restarts: every rule action
// is a restart.
func ShouldRestart(c *v1.Container, pod *v1.PodSpec, exitCode int32) bool {
	policy, byRule := pod.RestartPolicy, false
	if own := c.RestartPolicy; own != nil {
		policy, byRule = v1.RestartPolicy(*own), RestartRule(c, exitCode) != nil
	}
	final := policy == v1.RestartPolicyNever || policy == v1.RestartPolicyOnFailure && exitCode == 0
	return byRule || !final
}

// RestartRule returns the first of the container's rules that covers exitCode, or nil.
func RestartRule(c *v1.Container, exitCode int32) *v1.ContainerRestartRule {
	i := slices.IndexFunc(c.RestartPolicyRules, func(r v1.ContainerRestartRule) bool {
		return r.ExitCodes != nil && r.ExitCodes.Operator == membership(exitCode, r.ExitCodes.Values)
	})
	if i < 0 {
		return nil
	}
	return &c.RestartPolicyRules[i]
}

// membership returns the operator that holds between code and set.
func membership(code int32, set []int32) v1.ContainerRestartRuleOnExitCodesOperator {
	if slices.Contains(set, code) {
		return v1.ContainerRestartRuleOnExitCodesOpIn
	}
	return v1.ContainerRestartRuleOnExitCodesOpNotIn
}

// MayRestartAll reports whether any container of the pod has a RestartAllContainers rule.
func MayRestartAll(pod *v1.PodSpec) bool {
	hasRule := func(c v1.Container) bool {
		return slices.ContainsFunc(c.RestartPolicyRules, func(r v1.ContainerRestartRule) bool {
			return r.Action == v1.ContainerRestartRuleActionRestartAllContainers
		})
	}
	return slices.ContainsFunc(pod.Containers, hasRule) || slices.ContainsFunc(pod.InitContainers, hasRule)
}
