package manifests

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/text/encoding/unicode"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
)

func manifestOf(apiVersion, kind, name string) string {
	return "apiVersion: " + apiVersion + "\nkind: " + kind + "\nmetadata:\n  name: " + name + "\n"
}

type panicsOnSecrets struct{ dynamic.Interface }

func (c panicsOnSecrets) Resource(r schema.GroupVersionResource) dynamic.NamespaceableResourceInterface {
	if r.Resource == "secrets" {
		panic("injected")
	}
	return c.Interface.Resource(r)
}

func TestBadFilesAreContained(t *testing.T) {
	b := newBed(t)
	b.client = panicsOnSecrets{b.client}
	if err := errors.Join(
		os.Symlink(t.TempDir(), b.dir),
		os.Symlink("loop.yaml", filepath.Join(b.dir, "loop.yaml")),
		syscall.Mkfifo(filepath.Join(b.dir, "fifo.yaml"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("x", 300<<10)
	b.write("aliases.yaml", manifestOf("v1", "ConfigMap", "a")+"a: &a "+long+"\nb: ["+strings.Repeat("*a,", 200)+"]\n")
	b.write("kind.yaml", manifestOf("v1", long, "a"))
	b.write("namespace.yaml", manifestOf("v1", "ConfigMap", "a")+"  namespace: "+long+"\n")
	b.write("panic.yaml", manifestOf("v1", "Secret", "a"))
	b.write("valid.yaml", manifestOf("v1", "ConfigMap", "valid"))
	b.run()
	bad := []string{"aliases.yaml Invalid", "fifo.yaml Invalid", "kind.yaml Failed", "loop.yaml Invalid", "namespace.yaml Invalid", "panic.yaml Failed"}
	b.states(append(bad, "valid.yaml Applied")...)

	b.write("valid.yaml", manifestOf("v11", "ConfigMap", "valid"))
	b.states(append(bad, "valid.yaml Failed")...)
	if b.get("configmaps", "default", "valid") == nil {
		t.Error("a mistyped version deleted the object")
	}
}

func TestParseFindsEveryDocument(t *testing.T) {
	one := manifestOf("v1", "ConfigMap", "a")
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(one + "---\n" + one)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"utf16.yaml": wide,
		"end.yaml":   one + "...\n" + one,
		"bom.json":   "\ufeff" + strings.Repeat(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}`, 2),
	} {
		if got, err := Parse(name, []byte(text)); err != nil || len(got) != 2 {
			t.Errorf("%s: %d objects, %v; want 2", name, len(got), err)
		}
	}
}
