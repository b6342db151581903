package logfile

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestRotationKeepsRecentPrivateBackups(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.log")
	must(t, os.WriteFile(path, nil, 0o644))
	out, err := Open(path)
	must(t, err)
	defer out.Close()
	private := func(path string) {
		if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s: %v, %v", path, info, err)
		}
	}
	private(path)
	for i := range 5 {
		fmt.Fprint(out, i)
		must(t, reopen(path, out), out.Truncate(maxSize), reopen(path, out))
	}
	fmt.Fprint(out, 5)
	files, _ := filepath.Glob(path + "*")
	var got string
	for _, f := range files {
		text, err := os.ReadFile(f)
		must(t, err)
		got += string(text[:1])
		private(f)
	}
	if got != "5432" {
		t.Errorf("%v start with %s", files, got)
	}
}

func TestPrintFollowsRotationAndTruncation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.log")
	must(t, os.WriteFile(path+".1", []byte("a\nb\n"), 0o600), os.WriteFile(path, []byte("c\nhal"), 0o600))
	for tail, want := range map[int]string{-1: ">a\n>b\n>c\n>hal\n", 0: "", 3: ">b\n>c\n>hal\n"} {
		var got strings.Builder
		if must(t, Print(t.Context(), &got, []Source{{path, ">"}}, tail, false)); got.String() != want {
			t.Errorf("tail %d: %q", tail, got.String())
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, w := io.Pipe()
	go func() { w.CloseWithError(Print(ctx, w, []Source{{Path: path}}, 1, true)) }()
	lines := bufio.NewScanner(r)
	expect := func(want string) {
		if !lines.Scan() || lines.Text() != want {
			t.Fatalf("got %q (%v), want %q", lines.Text(), lines.Err(), want)
		}
	}
	expect("c")
	out, err := Open(path)
	must(t, err, os.Rename(path, path+".1"))
	defer out.Close()
	fmt.Fprintln(out, "f")
	must(t, reopen(path, out))
	fmt.Fprintln(out, "rotated")
	expect("half")
	expect("rotated")
	must(t, out.Truncate(0))
	fmt.Fprintln(out, "cut")
	expect("cut")
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
