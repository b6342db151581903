package mount

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCleanupKeepsHostData(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("mounting needs root")
	}
	root, k := t.TempDir(), Kernel{}
	at := func(name string) string { return filepath.Join(root, name) }
	must(t, k.Tmpfs(root, 0))
	t.Cleanup(func() { must(t, k.Unmount(root)) })
	must(t, unix.Mount("", root, "", unix.MS_SHARED, ""))
	for _, d := range []string{"host/disk", "real/pod/sub path", "real/pod/scratch", "real/pod2"} {
		must(t, os.MkdirAll(at(d), 0o755))
	}
	must(t, os.Symlink("real", at("link")))
	must(t, k.Tmpfs(at("host/disk"), 0))
	must(t, k.Tmpfs(at("real/pod2"), 0))
	must(t, os.WriteFile(at("host/disk/data"), nil, 0o600))
	must(t, k.Bind(at("host"), at("link/pod/sub path"), false))

	kept, err := RemoveAll(at("link/pod"))
	if want := []string{at("link/pod/sub path")}; err != nil || !slices.Equal(kept, want) {
		t.Errorf("RemoveAll kept %q, %v; want %q", kept, err, want)
	}
	if _, err := os.Stat(at("real/pod/scratch")); err == nil {
		t.Error("the directory beside the mount was not removed")
	}
	must(t, UnmountAll(k, at("link/pod")))
	if left, err := k.Under(at("link")); err != nil || !slices.Equal(left, []string{at("link/pod2")}) {
		t.Errorf("mounts left: %q, %v; want only pod2", left, err)
	}
	if _, err := os.Stat(at("host/disk/data")); err != nil {
		t.Errorf("the host's disk was emptied or unmounted: %v", err)
	}
}

func TestParseLongOptions(t *testing.T) {
	got, err := parse(strings.NewReader("22 1 0:20 / /a rw - overlay o lowerdir="+strings.Repeat("/layer:", 20000)+"\n23 1 0:21 / /b rw - tmpfs t rw\n"), "/")
	if err != nil || !slices.Equal(got, []string{"/a", "/b"}) {
		t.Errorf("got %q, %v", got, err)
	}
}
