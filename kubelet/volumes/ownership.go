package volumes

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/internal/fstree"
)

// setGroup gives a volume to a pod's fsGroup: group ownership, group permissions
// as of the owner's need, and set-group-id directories so that new files belong to
// the group as well.
func setGroup(root string, gid int64, readOnly bool, policy *corev1.PodFSGroupChangePolicy) error {
	if policy != nil && *policy == corev1.FSGroupChangeOnRootMismatch {
		if fi, err := os.Stat(root); err == nil {
			if st, ok := fi.Sys().(*syscall.Stat_t); ok && int64(st.Gid) == gid && fi.Mode()&fs.ModeSetgid != 0 && fi.Mode().Perm()&0o770 == 0o770 {
				return nil
			}
		}
	}
	bits := uint32(0o660)
	if readOnly {
		bits = 0o440
	}
	// Through handles: a running container may replace any entry with a link.
	err := fstree.Walk(root, func(e *fstree.Entry) error {
		if err := unix.Fchownat(int(e.Handle.Fd()), "", -1, int(gid), unix.AT_EMPTY_PATH); err != nil {
			return fmt.Errorf("chown %s: %w", e.Handle.Name(), err)
		}
		mode := e.Stat.Mode&0o7777 | bits
		switch e.Stat.Mode & unix.S_IFMT {
		case unix.S_IFLNK:
			return nil
		case unix.S_IFDIR:
			mode |= unix.S_ISGID | 0o110
		}
		return unix.Chmod(fstree.ProcPath(e.Handle), mode)
	})
	if err != nil {
		return fmt.Errorf("apply fsGroup %d: %w", gid, err)
	}
	return nil
}

// commonUser is the user that all containers of the pod run as, if it is one.
func commonUser(pod *corev1.Pod) *int64 {
	var user *int64
	if sc := pod.Spec.SecurityContext; sc != nil {
		user = sc.RunAsUser
	}
	var common *int64
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			u := user
			if sc := list[i].SecurityContext; sc != nil && sc.RunAsUser != nil {
				u = sc.RunAsUser
			}
			if u == nil || common != nil && *common != *u {
				return nil
			}
			common = u
		}
	}
	return common
}
