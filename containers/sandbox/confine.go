package sandbox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/internal/fstree"
)

// pauseID is the user and group of Kubernetes' pause image.
const pauseID = 65535

// confine makes cmd run without privileges, in a file system that holds only a copy of its
// program. A container with CAP_SYS_PTRACE can reach whatever the pod's pid 1 can. The caller
// closes the returned file once cmd has started.
func confine(cmd *exec.Cmd, cfg Config) (*os.File, error) {
	program, err := os.ReadFile(cmd.Path)
	if err != nil {
		return nil, err
	}
	root, err := detachedTmpfs(len(program))
	if err != nil {
		return nil, fmt.Errorf("create root file system: %w", err)
	}
	cmd.Path = "/pause"
	path := fstree.ProcPath(root) + cmd.Path
	// A concurrent fork would inherit the open file, and the exec would fail with ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := errors.Join(os.WriteFile(path, program, 0o555), os.Chmod(path, 0o555)); err != nil {
		return nil, errors.Join(err, root.Close())
	}
	cmd.SysProcAttr.Chroot = fstree.ProcPath(root)
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: unprivilegedID(cfg.UIDs), Gid: unprivilegedID(cfg.GIDs)}
	return root, nil
}

// detachedTmpfs returns a file system that is mounted nowhere, so ".." does not lead out of it.
func detachedTmpfs(size int) (*os.File, error) {
	config, err := unix.Fsopen("tmpfs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(config)
	err = errors.Join(unix.FsconfigSetString(config, "mode", "555"), unix.FsconfigSetString(config, "size", strconv.Itoa(size)),
		unix.FsconfigSetString(config, "nr_inodes", "8"), unix.FsconfigCreate(config))
	if err != nil {
		return nil, err
	}
	fd, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NODEV)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "tmpfs"), nil
}

// unprivilegedID is pauseID, or the nearest lower ID that a user namespace maps.
func unprivilegedID(mappings []Mapping) uint32 {
	if len(mappings) == 0 {
		return pauseID
	}
	var id uint32
	for _, m := range mappings {
		if m.Container <= pauseID {
			id = max(id, m.Container+min(m.Length-1, pauseID-m.Container))
		}
	}
	return id
}
