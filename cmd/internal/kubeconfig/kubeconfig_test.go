package kubeconfig

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
)

// adminConfig is the kubeconfig of a cluster named skiff; ca is in base64.
func adminConfig(ca string) []byte {
	return []byte(`# a comment
current-context: skiff
clusters: [{name: skiff, cluster: {server: "https://127.0.0.1:6443", certificate-authority-data: ` + ca + `}}]
users: [{name: skiff, user: {client-certificate-data: ` + ca + `}}]
contexts: [{name: skiff, context: {cluster: skiff, user: skiff}}]
`)
}

func TestMergeAndRemoveKeepEverythingElse(t *testing.T) {
	dir, remote, local := t.TempDir(), adminConfig("AAAA"), adminConfig("BBBB")
	link, file, u := dir+"/config", dir+"/dotfile", User{uid: os.Geteuid()}
	t.Setenv("KUBECONFIG", dir+"/kubeconfig:"+link)
	must(t, os.WriteFile(file, remote, 0o644), os.Symlink(file, link), os.WriteFile(dir+"/cluster.json", nil, 0o600))
	for range 2 {
		if path, name, err := u.Merge(local); err != nil || path != link || name != "skiff-2" {
			t.Fatalf("merged into %s as %s: %v", path, name, err)
		}
	}
	if c, err := clientcmd.LoadFromFile(file); err != nil || c.CurrentContext != "skiff-2" || len(c.Clusters) != 2 {
		t.Fatalf("%+v, %v", c, err)
	}
	must(t, u.Remove(local))
	text, err := os.ReadFile(file)
	if err != nil || bytes.Count(text, []byte("AAAA")) != 2 || bytes.Contains(text, []byte("skiff-2")) {
		t.Errorf("after Remove: %s, %v", text, err)
	}
	backups, _ := filepath.Glob(file + ".backup-*")
	if text, err := os.ReadFile(strings.Join(backups, "")); err != nil || !bytes.Equal(text, remote) {
		t.Errorf("backups %v: %q, %v", backups, text, err)
	}
	must(t, os.WriteFile(file, []byte("clusters: ["), 0o600))
	_, _, err = u.Merge(local)
	if text, _ := os.ReadFile(file); err == nil || string(text) != "clusters: [" {
		t.Errorf("a damaged file became %q: %v", text, err)
	}
}

func TestMergeHasOnlyTheUsersPermissions(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to act as another user")
	}
	t.Setenv("KUBECONFIG", "")
	dir, err := os.MkdirTemp("/tmp", "kubeconfig-")
	must(t, err)
	defer os.RemoveAll(dir)
	u, protected, admin := User{65534, 65534, dir + "/home"}, dir+"/protected", adminConfig("AAAA")
	must(t, os.Chmod(dir, 0o755), os.Mkdir(u.home, 0o700), os.Chown(u.home, u.uid, u.gid),
		os.Mkdir(protected, 0o775), os.Chmod(protected, 0o775), os.WriteFile(protected+"/file", nil, 0o644))
	path, _, err := u.Merge(admin)
	must(t, err)
	if info, err := os.Stat(path); err != nil || owner(info) != u.uid || info.Mode() != 0o600 {
		t.Fatalf("%s: %v, %v", path, info, err)
	}
	for _, link := range [][2]string{{path, protected + "/file"}, {path, protected + "/new"}, {filepath.Dir(path), protected}} {
		must(t, os.RemoveAll(link[0]), os.Symlink(link[1], link[0]))
		for _, who := range []User{u, {home: u.home}} {
			_, _, err := who.Merge(admin)
			entries, _ := os.ReadDir(protected)
			if text, _ := os.ReadFile(protected + "/file"); err == nil || len(entries) != 1 || len(text) != 0 {
				t.Errorf("user %d wrote through %v: %v", who.uid, link, err)
			}
		}
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
