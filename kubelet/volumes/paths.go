package volumes

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	corev1 "k8s.io/api/core/v1"
)

// checkHostPath makes or checks a host path by its type.
func checkHostPath(path string, kind *corev1.HostPathType) error {
	if kind == nil || *kind == corev1.HostPathUnset {
		return nil
	}
	fi, err := os.Stat(path)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		return fmt.Errorf("hostPath type check failed: %w", err)
	}
	is := func(ok func(fs.FileMode) bool, what string) error {
		if missing || !ok(fi.Mode()) {
			return fmt.Errorf("hostPath type check failed: %s is not a %s", path, what)
		}
		return nil
	}
	switch *kind {
	case corev1.HostPathDirectoryOrCreate:
		if missing {
			if err := os.MkdirAll(path, 0o755); err != nil {
				return fmt.Errorf("create host path: %w", err)
			}
			return nil
		}
		return is(fs.FileMode.IsDir, "directory")
	case corev1.HostPathDirectory:
		return is(fs.FileMode.IsDir, "directory")
	case corev1.HostPathFileOrCreate:
		if missing {
			f, err := os.OpenFile(path, os.O_CREATE|syscall.O_NONBLOCK, 0o644)
			if err != nil {
				return fmt.Errorf("create host path: %w", err)
			}
			return f.Close()
		}
		return is(fs.FileMode.IsRegular, "file")
	case corev1.HostPathFile:
		return is(fs.FileMode.IsRegular, "file")
	case corev1.HostPathSocket:
		return is(func(m fs.FileMode) bool { return m&fs.ModeSocket != 0 }, "socket file")
	case corev1.HostPathCharDev:
		return is(func(m fs.FileMode) bool { return m&fs.ModeCharDevice != 0 }, "character device")
	case corev1.HostPathBlockDev:
		return is(func(m fs.FileMode) bool { return m&fs.ModeDevice != 0 && m&fs.ModeCharDevice == 0 }, "block device")
	}
	return fmt.Errorf("%s is an invalid volume type", *kind)
}
