package e2e

import (
	"errors"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestStoreFailureStopsControlPlane(t *testing.T) {
	c := up(t)
	c.k(t, "create", "configmap", "acknowledged")
	pid := c.pid(t, "control-plane")
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(process)
	// Every write to a file now fails, as on a broken disk.
	if err := unix.Prlimit(pid, unix.RLIMIT_FSIZE, &unix.Rlimit{}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := c.try("create", "configmap", "unwritten"); err == nil {
		t.Error("a write that cannot reach the disk was acknowledged")
	}
	eventually(t, time.Minute, "the control plane exits", func() error {
		if n, _ := unix.Poll([]unix.PollFd{{Fd: int32(process), Events: unix.POLLIN}}, 0); n != 1 {
			return errors.New("it is running")
		}
		return nil
	})
	c.up(t)
	c.k(t, "get", "configmap", "acknowledged")
}
