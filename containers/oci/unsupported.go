package oci

import (
	"slices"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// bindOptions are the mount options that cannot undo a mount's read-only or propagation setting.
var bindOptions = []string{"noexec", "nosuid", "nodev", "nosymfollow", "noatime", "nodiratime", "relatime", "strictatime", "ro"}

// checkSupported rejects settings that the container would otherwise run without.
func checkSupported(in Input) error {
	sec := in.Container.GetLinux().GetSecurityContext()
	if len(in.Container.GetCDIDevices()) > 0 {
		return errField("CDIDevices", "not supported by the built-in runtime: use containerd or CRI-O")
	}
	// Without SELinux a label has no meaning, and other runtimes ignore it too.
	for _, o := range []*runtimeapi.SELinuxOption{sec.GetSelinuxOptions(), in.Sandbox.GetLinux().GetSecurityContext().GetSelinuxOptions()} {
		if in.Host.SELinux && !sec.GetPrivileged() && o.GetUser()+o.GetRole()+o.GetType()+o.GetLevel() != "" {
			return errField("securityContext.seLinuxOptions", "not supported by the built-in runtime: use containerd or CRI-O")
		}
	}
	namespaces := sec.GetNamespaceOptions()
	if _, known := runtimeapi.NamespaceMode_name[int32(namespaces.GetPid())]; !known {
		return errField("namespaceOptions.pid", "unknown mode %d", namespaces.GetPid())
	}
	if u := namespaces.GetUsernsOptions(); u != nil && (u.GetMode() == runtimeapi.NamespaceMode_NODE) != (in.Namespaces.User == "") {
		return errField("namespaceOptions.usernsOptions", "must match the sandbox's user namespace")
	}
	for _, m := range in.Container.GetMounts() {
		for _, option := range m.GetMountOptions() {
			if !slices.Contains(bindOptions, option) {
				return errField("mounts.mountOptions", "%q is not one of %v", option, bindOptions)
			}
		}
	}
	return nil
}
