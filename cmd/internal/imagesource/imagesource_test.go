package imagesource

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOpen(t *testing.T) {
	const gzip = "\x1f\x8b"
	bin, spoolDir := t.TempDir(), t.TempDir()
	t.Setenv("PATH", bin) // only the mock engines
	t.Chdir(t.TempDir())
	for engine, has := range map[string]string{"docker": "app:latest", "podman": "other:v1"} {
		script := fmt.Sprintf("#!/bin/sh\nprintf '\\037\\213%s'\n[ \"$*\" = 'save %s' ] || { echo unknown image >&2; exit 1; }\n", engine, has)
		must(t, os.WriteFile(filepath.Join(bin, engine), []byte(script), 0o755))
	}
	r, w, err := os.Pipe()
	must(t, err)
	defer r.Close()
	fmt.Fprint(w, gzip+"pipe")
	must(t, w.Close(), os.Mkdir("app", 0o755), os.WriteFile("saved", []byte("file"), 0o600))
	for _, c := range []struct{ source, stdin, content, err string }{
		{source: "saved", content: "file"},
		{source: "-", stdin: gzip + "in", content: gzip + "in"},
		{source: fmt.Sprint("/dev/fd/", r.Fd()), content: gzip + "pipe"},
		{source: "app", content: gzip + "docker"},
		{source: "other:v1", content: gzip + "podman"},
		{source: "absent:v1", err: "docker save: unknown image"},
		{source: "typo.tar", err: "no such file or directory"},
		{source: "--help", err: "no such file or directory"},
		{source: "-", err: "standard input: no data"},
		{source: "/dev/zero", err: "not a tar archive"},
	} {
		var content []byte
		path, release, err := Open(t.Context(), c.source, strings.NewReader(c.stdin), spoolDir)
		if err == nil {
			content, err = os.ReadFile(path)
			release()
		}
		if left, _ := os.ReadDir(spoolDir); string(content) != c.content || !strings.Contains(fmt.Sprint(err), c.err) || len(left) > 0 {
			t.Errorf("%+v: got %q, %v; left %v", c, content, err, left)
		}
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
