package check

import "strings"

// controlGroups picks the fix for a problem with cgroups.
func controlGroups(problem error) Requirement {
	r := Requirement{"control groups", problem, "mount cgroup v2 on /sys/fs/cgroup, or the v1 controllers below it"}
	if problem != nil && strings.Contains(problem.Error(), "memory controller") {
		r.Mend = "add cgroup_enable=memory cgroup_memory=1 to the kernel command line and reboot; on a Raspberry Pi, append them to the line in /boot/firmware/cmdline.txt"
	}
	return r
}
