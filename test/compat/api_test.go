package compat

import (
	"flag"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var record = flag.String("record", "", "rewrite testdata/api.txt from the source tree in this directory")

func TestGoAPI(t *testing.T) {
	const path = "testdata/api.txt"
	if *record != "" {
		if err := os.WriteFile(path, []byte(strings.Join(describe(importable(t, *record), nil), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	baseline := readLines(t, path)
	now := describe(importable(t, "../.."), baseline)
	for _, fact := range missing(baseline, now) {
		name, _, _ := strings.Cut(fact, " ")
		t.Errorf("no longer true: %s\nnow: %q", fact, slices.DeleteFunc(slices.Clone(now), func(line string) bool { return !strings.HasPrefix(line, name+" ") }))
	}
}

func readLines(t *testing.T, path string) []string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

func missing(baseline, now []string) []string {
	return slices.DeleteFunc(slices.Clone(baseline), func(fact string) bool {
		_, found := slices.BinarySearch(now, fact)
		return found
	})
}

// importable loads the packages of a source tree that other modules can import.
func importable(t *testing.T, root string) []*types.Package {
	exports := map[string]string{}
	for dir, patterns := range map[string][]string{".": {"./..."}, "test/upstream": {"./isolated", "./outcome"}} {
		cmd := exec.Command("go", append([]string{"list", "-export", "-tags", "grpcnotrace", "-f",
			`{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}} {{.Export}}{{end}}`}, patterns...)...)
		cmd.Dir, cmd.Stderr = filepath.Join(root, dir), t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("go list in %s: %v", cmd.Dir, err)
		}
		for line := range strings.Lines(string(out)) {
			if path, file, _ := strings.Cut(strings.TrimSpace(line), " "); !strings.Contains(path+"/", "/internal/") {
				exports[path] = file
			}
		}
	}
	loader := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	var packages []*types.Package
	for path := range exports {
		p, err := loader.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
	return packages
}

type onePackage struct{ *types.Package }

func (p onePackage) Import(string) (*types.Package, error) { return p.Package, nil }

func TestWhatCountsAsABreak(t *testing.T) {
	var moved *types.Package
	compile := func(path, source string) []*types.Package {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "", "package p;"+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		p, err := (&types.Config{Importer: onePackage{moved}}).Check(module+path, files, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return []*types.Package{p}
	}
	moved = compile("p/internal/q", "type U struct{ A int }; func (U) M(*U) {}")[0]
	for _, c := range []struct {
		before, after string
		breaks        bool
	}{
		{"type T struct{ A int }; func (T) M(*T) {}; func F([]T) {}", `import q "q"; type T = q.U; func F([]q.U) {}`, false},
		{"type T struct{ A int }; func (T) N() {}", `import q "q"; type T = q.U`, true},
		{"func F(a int) {}", "func F(b int) {}; func G() {}", false},
		{"func F() {}", "", true},
		{"func F([]int) {}", "func F(...int) {}", true},
		{"func F[T any](T) {}", "func F[T comparable](T) {}", true},
		{"type T struct{ A int }", "type T struct{ A, B int }", false},
		{"type T struct{ A int }", "type T struct{ A int64 }", true},
		{"type T struct{ A int }", "type T struct{ A int; b []int }", true},
		{"type T struct{ A int }", "type E struct{ A int }; type T struct{ E }", true},
		{"type T struct{ A int `json:\"a\"` }", "type T struct{ A int `json:\"b\"` }", true},
		{"type T int; func (T) M() {}", "type T int; func (*T) M() {}", true},
		{"type T int; func (*T) M() {}", "type T int; func (T) M() {}", false},
		{"type I interface{ M() }", "type I interface{ M(); N() }", true},
		{"const C = 1", "var C = 1", true},
	} {
		baseline := describe(compile("p", c.before), nil)
		if lost := missing(baseline, describe(compile("p", c.after), baseline)); (len(lost) > 0) != c.breaks {
			t.Errorf("%s -> %s: lost %q, want a break: %t", c.before, c.after, lost, c.breaks)
		}
	}
}
