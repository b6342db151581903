package kubeconfig

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/internal/osthread"
)

// User is the owner of a kubeconfig.
type User struct {
	uid, gid int
	home     string
}

// UnderSudo reports whether another user runs this process as root.
func UnderSudo() bool { return os.Geteuid() == 0 && cmp.Or(os.Getenv("SUDO_UID"), "0") != "0" }

// Invoker returns the user who ran sudo, or else the current user.
func Invoker() (User, error) {
	if !UnderSudo() {
		return User{os.Geteuid(), os.Getegid(), os.Getenv("HOME")}, nil
	}
	home, group := os.Getenv("SUDO_HOME"), os.Getenv("SUDO_GID")
	if u, err := user.LookupId(os.Getenv("SUDO_UID")); err == nil {
		home, group = cmp.Or(home, u.HomeDir), cmp.Or(group, u.Gid)
	}
	uid, uidErr := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 31)
	gid, gidErr := strconv.ParseUint(group, 10, 31)
	if uidErr != nil || gidErr != nil {
		return User{}, errors.New("SUDO_UID and SUDO_GID do not identify a user")
	}
	return User{int(uid), int(gid), home}, nil
}

// do calls f on a thread that has the user's permissions and no capabilities, so the kernel
// decides what the user's links may reach. f must not start goroutines.
func (u User) do(f func() error) error {
	if u.uid == os.Geteuid() {
		return f()
	}
	result := make(chan error)
	osthread.Go(func() {
		if err := u.assume(); err != nil {
			result <- fmt.Errorf("switch to user %d: %w", u.uid, err)
		} else {
			result <- f()
		}
	})
	return <-result
}

// assume uses raw system calls because the library's wrappers change every thread.
func (u User) assume() error {
	const keep = ^uintptr(0)
	for _, call := range [][4]uintptr{
		{unix.SYS_SETGROUPS, 0, 0, 0},
		{unix.SYS_SETRESGID, keep, uintptr(u.gid), keep},
		{unix.SYS_SETRESUID, keep, uintptr(u.uid), keep},
	} {
		if _, _, errno := unix.RawSyscall(call[0], call[1], call[2], call[3]); errno != 0 {
			return errno
		}
	}
	var none [2]unix.CapUserData
	return unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0])
}
