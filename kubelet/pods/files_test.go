package pods

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
)

// hugeFile creates a sparse file that does not fit in memory.
func hugeFile(path string) error {
	return errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 1<<40))
}

func TestEnvFiles(t *testing.T) {
	h := newHarness(t)
	outside := filepath.Join(h.dir, "outside")
	must(t, os.WriteFile(outside, []byte("KEY='leaked'"), 0o600))
	h.start()
	for name, tc := range map[string]struct {
		create         func(path string) error
		optional       bool
		value, failure string
	}{
		"plain":    {create: func(p string) error { return os.WriteFile(p, []byte("A='a'\nKEY='value'"), 0o600) }, value: "value"},
		"optional": {create: func(string) error { return nil }, optional: true},
		"missing":  {create: func(string) error { return nil }, failure: "no such file"},
		"huge":     {create: hugeFile, failure: "limit"},
		"fifo":     {create: func(p string) error { return unix.Mkfifo(p, 0o600) }, failure: "not a regular file"},
		"link":     {create: func(p string) error { return os.Symlink(outside, p) }, failure: "read env file"},
	} {
		h.create(podOf(t, name, fmt.Sprintf(`
volumes: [{name: v, emptyDir: {}}]
initContainers: [{name: init-%[1]s, image: "img:1", imagePullPolicy: Never, volumeMounts: [{name: v, mountPath: /v}]}]
containers: [{name: %[1]s, env: [{name: X, valueFrom: {fileKeyRef: {volumeName: v, path: env, key: KEY, optional: %[2]v}}}]}]`, name, tc.optional)))
		h.waitPod(name, "its init container", func(p *corev1.Pod) bool {
			return len(p.Status.InitContainerStatuses) > 0 && p.Status.InitContainerStatuses[0].State.Running != nil
		})
		writer := h.rt.Containers("init-" + name)[0]
		must(t, tc.create(filepath.Join(writer.Config.Mounts[0].HostPath, "env")))
		h.rt.Exit(writer, 0, "")
		if tc.failure != "" {
			h.waitPod(name, tc.failure, waitsWith(tc.failure))
			continue
		}
		h.waitPod(name, "ready", ready)
		got := ""
		for _, e := range h.rt.Containers(name)[0].Config.Envs {
			got += string(e.Value)
		}
		if got != tc.value {
			t.Errorf("%s: value %q, want %q", name, got, tc.value)
		}
	}
}

func TestHugeHostsAndTerminationFiles(t *testing.T) {
	h := newHarness(t)
	h.start()
	h.create(newPod("p", func(p *corev1.Pod) {
		p.Spec.Containers = append(p.Spec.Containers, newContainer("d"), newContainer("e"), newContainer("f"))
	}))
	h.waitPod("p", "ready", ready)
	c := h.rt.Containers("c")[0]
	for _, m := range c.Config.Mounts {
		must(t, hugeFile(m.HostPath))
	}
	h.rt.Exit(c, 1, "")
	p := h.waitPod("p", "a restart", func(p *corev1.Pod) bool { return ready(p) && p.Status.ContainerStatuses[0].RestartCount == 1 })
	if n := len(p.Status.ContainerStatuses[0].LastTerminationState.Terminated.Message); n != 3<<10 {
		t.Errorf("the termination message has %d bytes, want a quarter of 12 KiB", n)
	}
	if hosts := tail(filepath.Join(h.dir, "kubelet/pods/uid-p/etc-hosts"), 4096); !bytes.HasPrefix(hosts, []byte("# Kubernetes-managed")) {
		t.Errorf("the hosts file was not restored: %.40q", hosts)
	}
}

func TestTailReadsOnlyRegularFiles(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/file", []byte("abcdef"), 0o600), os.Symlink("file", dir+"/link"), unix.Mkfifo(dir+"/fifo", 0o600))
	for name, want := range map[string]string{"file": "def", "link": "", "fifo": "", ".": ""} {
		if got := string(tail(filepath.Join(dir, name), 3)); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestOldMessageFilesArePruned(t *testing.T) {
	dir := t.TempDir()
	for age, name := range []string{"c", "a", "d", "b"} {
		path := filepath.Join(dir, name)
		must(t, os.WriteFile(path, nil, 0o600), os.Chtimes(path, time.Time{}, time.Unix(int64(100-age), 0)))
	}
	pruneMessageFiles(dir, 2)
	if left, err := fs.Glob(os.DirFS(dir), "*"); err != nil || !slices.Equal(left, []string{"a", "c"}) {
		t.Errorf("left %v, %v", left, err)
	}
}
