package fields

import (
	"encoding/xml"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

const (
	root = "../.."
	// subtree marks an entry that also covers all fields below its own.
	subtree = "..."
)

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// readTable returns the tests that the table names, and its entries as Type.field.
func readTable(t *testing.T) (tests []string, entries map[string]bool) {
	entries = map[string]bool{}
	for line := range strings.Lines(string(readFile(t, "testdata/fields.txt"))) {
		text := strings.TrimSpace(line)
		switch {
		case text == "" || text[0] == '#':
		case strings.HasPrefix(line, text):
			tests = append(tests, text)
		default:
			typ, names, ok := strings.Cut(text, ":")
			if !ok || len(tests) == 0 {
				t.Fatalf("%q: want Type: fields, below the name of a test", text)
			}
			for name := range strings.FieldsSeq(names) {
				entries[typ+"."+name] = true
			}
		}
	}
	return tests, entries
}

// walk visits the fields of typ, and the core/v1 types below those for which visit returns true.
func walk(typ reflect.Type, visit func(field string) bool) {
	for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice || typ.Kind() == reflect.Map {
		typ = typ.Elem()
	}
	container := reflect.TypeFor[corev1.Container]()
	if typ.Kind() != reflect.Struct || typ.PkgPath() != container.PkgPath() {
		return
	}
	if typ.ConvertibleTo(container) {
		typ = container // the kubelet converts ephemeral containers in the same way
	}
	for f := range typ.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" || visit(typ.Name()+"."+name) {
			walk(f.Type, visit)
		}
	}
}

func TestEveryFieldHasATest(t *testing.T) {
	_, entries := readTable(t)
	found := map[string]bool{}
	for _, typ := range []reflect.Type{reflect.TypeFor[corev1.PodSpec](), reflect.TypeFor[corev1.PersistentVolumeSpec]()} {
		walk(typ, func(field string) bool {
			if !found[field] && !entries[field] && !entries[field+subtree] {
				t.Errorf("%s has no entry in testdata/fields.txt", field)
			}
			found[field] = true
			return !entries[field+subtree]
		})
	}
	for entry := range entries {
		if !found[strings.TrimSuffix(entry, subtree)] {
			t.Errorf("the table lists %s, which is not a field", entry)
		}
	}
	t.Logf("%d fields", len(found))
}

func TestEveryListedTestExists(t *testing.T) {
	var results struct {
		Specs []struct {
			Name string `xml:"name,attr"`
		} `xml:"testsuite>testcase"`
	}
	if err := xml.Unmarshal(readFile(t, root+"/test/upstream/results/conformance.xml"), &results); err != nil {
		t.Fatal(err)
	}
	known := map[string][]string{}
	tags := regexp.MustCompile(`\[[^]]*\]`)
	for _, spec := range results.Specs {
		known["Conformance"] = append(known["Conformance"], strings.Join(strings.Fields(tags.ReplaceAllString(spec.Name, "")), " "))
	}
	tests, _ := readTable(t)
	for _, test := range tests {
		place, name, _ := strings.Cut(test, " ")
		if known[place] == nil {
			known[place] = testFunctions(t, filepath.Join(root, place))
		}
		if !slices.Contains(known[place], name) {
			t.Errorf("%s has no test %q", place, name)
		}
	}
}

func testFunctions(t *testing.T, dir string) (names []string) {
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && strings.HasPrefix(f.Name.Name, "Test") {
				names = append(names, f.Name.Name)
			}
		}
	}
	return names
}
