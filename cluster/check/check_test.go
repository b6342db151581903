package check

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDataFileSystems(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to mount file systems")
	}
	mount := func(dir, kind string, flags uintptr, options string) string {
		must(t, os.MkdirAll(dir, 0o700), unix.Mount("none", dir, kind, flags, options))
		t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
		return dir
	}
	base := mount(t.TempDir(), "tmpfs", 0, "")
	for _, name := range []string{"l", "u", "w", "a,b:c d"} {
		must(t, os.Mkdir(base+"/"+name, 0o700))
	}
	noexec := mount(base+"/split/containers", "tmpfs", unix.MS_NOEXEC, "")
	must(t, os.WriteFile(base+"/file", nil, 0o600), os.Symlink(noexec, base+"/link"))
	for _, c := range [][2]string{
		{base + "/a,b:c d/new", "<nil>"},
		{mount(base+"/1", "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, ""), "<nil>"},
		{noexec + "/new/cluster", "mounted noexec"},
		{base + "/split", "remount,exec"},
		{base + "/link", "mounted noexec"},
		{base + "/file/new", "not a directory"},
		{mount(base+"/2", "tmpfs", unix.MS_RDONLY, ""), "read-only"},
		{mount(base+"/3", "ramfs", 0, ""), "is on ramfs"},
		{mount(base+"/4", "tmpfs", 0, "nr_inodes=2"), "inodes"},
		{mount(base+"/5", "overlay", 0, fmt.Sprintf("lowerdir=%s/l,upperdir=%[1]s/u,workdir=%[1]s/w", base)), "is on overlayfs"},
	} {
		if err := Problems([]Requirement{dataFileSystem(Config{DataDir: c[0]})}); !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s: got %v, want %s", c[0], err, c[1])
		}
	}
	if left, _ := filepath.Glob(base + "/*/.*"); len(left) > 0 {
		t.Errorf("the probe left %v", left)
	}
	must(t, dataFileSystem(Config{DataDir: noexec, ExternalRuntime: true}).Problem)
}

func TestModulesAreLoadedOnlyWhenMissing(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	must(t, os.WriteFile(bin+"/modprobe", []byte("#!/bin/sh\necho \"$*\" >>\"$0.calls\"\n"), 0o755))
	loaded := func() error { return exists(bin + "/modprobe.calls") }
	must(t, withModules(loaded, "bridge", "veth"), withModules(loaded, "overlay"))
	if calls, _ := os.ReadFile(bin + "/modprobe.calls"); string(calls) != "-a -q bridge veth\n" {
		t.Errorf("modprobe was called with %q", calls)
	}
}

func TestMissingMemoryControllerNamesTheBootOption(t *testing.T) {
	for controller, want := range map[string]bool{"memory": true, "pids": false} {
		if r := controlGroups(fmt.Errorf("cgroup v2 is missing the %s controller", controller)); strings.Contains(r.Mend, "cgroup_enable=memory") != want {
			t.Errorf("%s: %s", controller, r.Mend)
		}
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
