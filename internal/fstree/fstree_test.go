package fstree

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestReadFile(t *testing.T) {
	outer := t.TempDir()
	root := filepath.Join(outer, "root")
	must(t, os.Mkdir(root, 0o755), os.WriteFile(outer+"/outside", []byte("no"), 0o600),
		os.WriteFile(root+"/file", []byte("1234"), 0o600), os.WriteFile(root+"/large", []byte("12345"), 0o600),
		os.Symlink("/../file", root+"/inside"), os.Symlink(outer+"/outside", root+"/absolute"),
		os.Symlink("../outside", root+"/relative"), unix.Mkfifo(root+"/fifo", 0o600))
	for _, name := range []string{"file", "inside"} {
		if got, err := ReadFile(root, name, 4); err != nil || string(got) != "1234" {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for name, want := range map[string]string{
		"large": "limit of 4 bytes", "absolute": "no such file", "relative": "no such file", "fifo": "not a regular", ".": "not a regular",
	} {
		if got, err := ReadFile(root, name, 4); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestUsage(t *testing.T) {
	const size = 1 << 20
	data := make([]byte, size)
	rand.Read(data)
	for name, depth := range map[string]int{"flat": 0, "longer than PATH_MAX": 30, "too deep to walk": maxDepth + 1} {
		t.Run(name, func(t *testing.T) {
			top, other := t.TempDir(), t.TempDir()
			dir, err := os.OpenRoot(top)
			must(t, err, os.WriteFile(other+"/file", data, 0o600))
			for range depth {
				long := strings.Repeat("d", 200)
				must(t, dir.Mkdir(long, 0o700))
				next, err := dir.OpenRoot(long)
				must(t, err, dir.Close())
				dir = next
			}
			must(t, dir.WriteFile("a", data, 0o600), dir.Link("a", "b"), dir.Link("a", "c"), dir.Symlink(other, "link"), dir.Close())
			bytes, inodes, err := Usage(top)
			if err != nil || bytes < size || depth < maxDepth && (bytes >= 2*size || inodes != uint64(depth)+3) {
				t.Errorf("%d bytes, %d inodes, %v", bytes, inodes, err)
			}
		})
	}
}
