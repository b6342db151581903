package teardown

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/host/mount"
)

func TestOperatorDataSurvives(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("mounting needs root")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	root, k := t.TempDir(), mount.Kernel{}
	t.Cleanup(func() { must(mount.UnmountAll(k, root)) })
	at := func(name string) string { return filepath.Join(root, name) }
	mkdir := func(name string) string { must(os.MkdirAll(at(name), 0o755)); return at(name) }
	disks := []string{"d", "d/etcd", "d/kubelet/pods", "d/volumes/pvc-disk", "d/backup", "d/nodes/n/volumes", "d2/kubelet/pods/a"}
	for _, disk := range disks {
		must(k.Tmpfs(mkdir(disk), 0))
	}
	must(k.Bind(mkdir("host"), mkdir("d/kubelet/pods/a/volume-subpaths/0"), false))
	must(k.Tmpfs(mkdir("d/run/containers/sandboxes/a/shm"), 0))
	must(os.Symlink(mkdir("logs"), at("d/log")))
	must(os.Symlink("d", at("link")))
	own := []string{"d/cluster.json", "d/etcd.state", "d/pki/ca.key", "d/etcd/member/snap/db", "d/etcd.before-20250101T000000Z/member/x",
		"d/volumes/pvc-1/x", "d/nodes/n/node.json", "d/nodes/n/volumes/pvc-2/x", "logs/node.log"}
	foreign := []string{"d/snapshot.db", "d/etcd.before-upgrade/x", "d/etcd/copy.db", "d/volumes/mine/x", "d/volumes/pvc-disk/x", "d/backup/x",
		"d/nodes/n/volumes/x", "d/nodes/other/log/x", "d2/cluster.json", "host/x", "logs/syslog"}
	for _, name := range slices.Concat(own, foreign) {
		mkdir(filepath.Dir(name))
		must(os.WriteFile(at(name), nil, 0o600))
	}

	p := config.Paths{Dir: at("link")}
	must(Unmount(p))
	kept, err := Purge(p)
	must(err)

	if !slices.Contains(kept, at("link/snapshot.db")) {
		t.Errorf("the snapshot is not among the reported files %q", kept)
	}
	if left, err := k.Under(root); err != nil || len(left) != len(disks) {
		t.Errorf("mounts: %q, %v; want %q", left, err, disks)
	}
	for _, name := range slices.Concat(own, foreign) {
		if _, err := os.Stat(at(name)); (err == nil) != slices.Contains(foreign, name) {
			t.Errorf("%s exists: %t", name, err == nil)
		}
	}
}

func TestOwnCgroup(t *testing.T) {
	for root, want := range map[string]string{
		"/skiff-0123abcd":         "/skiff-0123abcd",
		"/skiff-0123abcd/nodes/a": "/skiff-0123abcd/nodes/a",
		"/skiff-services":         "/skiff-services/kubepods",
		"system.slice":            "/system.slice/kubepods",
		"":                        "",
	} {
		if got := ownCgroup(&config.NodeConfig{CgroupRoot: root}); got != want {
			t.Errorf("%q: got %q, want %q", root, got, want)
		}
	}
}
