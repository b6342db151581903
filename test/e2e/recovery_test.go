package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// With etcd on a disk of its own, down keeps the disk mounted, up does not start without it, and
// the command in the error about a lost log recovers the cluster.
func TestStoreRecovery(t *testing.T) {
	c := up(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	skiff := func(args ...string) error {
		_, err := run(c.skiff, append(args, "--data-dir", c.dir)...)
		return err
	}
	c.k(t, "create", "configmap", "kept")
	must(skiff("etcd", "defrag"))
	must(skiff("etcd", "status"))

	// Purging a copy of the directory must not affect the running cluster.
	clone := c.dir + "-copy"
	must(os.Mkdir(clone, 0o700))
	must(os.Link(filepath.Join(c.dir, "cluster.json"), filepath.Join(clone, "cluster.json")))
	before := namespaceTraces(t)
	_, err := run(c.skiff, "down", "--purge", "--data-dir", clone)
	must(err)
	if gone := difference(before, namespaceTraces(t)); len(gone) > 0 {
		t.Errorf("purging a copy removed %q", gone)
	}

	must(skiff("down"))
	etcd, disk := filepath.Join(c.dir, "etcd"), c.dir+"-disk"
	must(errors.Join(os.Rename(etcd, disk), os.Mkdir(etcd, 0o700)))
	if err := skiff("up", "--detach"); err == nil || !strings.Contains(err.Error(), "has run before") {
		t.Fatalf("up without the disk: %v", err)
	}
	must(syscall.Mount(disk, etcd, "", syscall.MS_BIND, ""))
	defer func() {
		must(skiff("down"))
		must(syscall.Unmount(etcd, 0))
	}()
	must(os.RemoveAll(filepath.Join(etcd, "member", "wal")))
	if err = skiff("up", "--detach"); err == nil {
		t.Fatal("the cluster started without its log")
	}
	_, command, found := strings.Cut(err.Error(), "run: skiff ")
	if !found {
		t.Fatalf("no recovery command in: %v", err)
	}
	command, _, _ = strings.Cut(command, " (logs:")
	if out, err := exec.Command(c.skiff, strings.Fields(command)...).CombinedOutput(); err != nil {
		t.Fatalf("skiff %s: %v\n%s", command, err, out)
	}
	c.up(t)
	c.k(t, "get", "configmap", "kept")
}

func TestPurgeRejectsForeignDirectory(t *testing.T) {
	skiff, _ := binaries(t)
	for _, name := range []string{"node.json", "cluster.json", "kubeconfig"} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(`{"format":1}`), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := run(skiff, "down", "--purge", "--data-dir", filepath.Dir(path)); err == nil || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want a one-line error", name, err)
		}
		if _, err := os.Stat(path); err != nil {
			t.Error(err)
		}
	}
}
