package apparmor

import (
	"fmt"
	"strings"
)

// DefaultName is the profile of containers that ask for RuntimeDefault or for nothing.
const DefaultName = "skiff-default"

// The default profile, in the language of apparmor.d(5), makes four guarantees. A container cannot
// mount, cannot signal or trace a process outside the profile, cannot change the kernel's settings,
// and cannot read the kernel's secrets. The rest is left to namespaces, capabilities and seccomp.

// secrets are the kernel interfaces that a container may not even read.
var secrets = []string{
	"/proc/kcore",                      // kernel memory
	"/proc/sysrq-trigger",              // reboots the host
	"/sys/devices/virtual/powercap/**", // power readings are a side channel
	"/sys/firmware/**",                 // EFI variables and ACPI tables
	"/sys/kernel/security/**",          // the security policy itself
}

// settings returns patterns for everything in /proc and /sys except the parts that belong to the
// container: process directories, its IPC namespace's shared memory limits, and cgroups.
func settings() []string {
	patterns := []string{"/proc/[^0-9s]**"}
	patterns = append(patterns, except("/proc/s", "/proc/sys/kernel/shm")...)
	return append(patterns, except("/sys/", "/sys/fs/cgroup")...)
}

// except returns patterns for the paths that start with prefix and then differ from keep. A deny
// rule overrides every allow rule, so an exception has to be left out of the denied patterns.
func except(prefix, keep string) []string {
	var patterns []string
	for i := len(prefix); i < len(keep); i++ {
		patterns = append(patterns, fmt.Sprintf("%s[^%c]**", keep[:i], keep[i]))
	}
	return patterns
}

// text returns the default profile. has reports whether the host ships a policy file, and own is
// the profile of the runtime, if it is confined.
func text(has func(file string) bool, own string) string {
	// A class of operations without a rule is denied, as mount and pivot_root are here.
	rules := []string{"capability", "file", "network", "umount", "unix"}
	rules = append(rules, "signal peer="+DefaultName, "ptrace peer="+DefaultName, "ptrace (readby, tracedby)")
	for _, supervisor := range []string{"unconfined", own} {
		if supervisor != "" {
			rules = append(rules, "signal (receive) peer="+quote(supervisor))
		}
	}
	for _, pattern := range settings() {
		rules = append(rules, "deny "+pattern+" wlkx")
	}
	for _, pattern := range secrets {
		rules = append(rules, "deny "+pattern+" r")
	}
	abi := ""
	if has("abi/3.0") {
		abi = "abi <abi/3.0>,\n" // keeps a newer parser from mediating more classes
	}
	// The flags let a process use files that were opened outside its root, or deleted since.
	return fmt.Sprintf("%sprofile %s flags=(attach_disconnected, mediate_deleted) {\n  %s,\n}\n", abi, DefaultName, strings.Join(rules, ",\n  "))
}

func quote(name string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(name) + `"`
}
