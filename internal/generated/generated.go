// Package generated keeps generated documentation current. Only tests use it.
package generated

import (
	"bytes"
	"os"
	"testing"
)

// Check fails the test unless path has the content want. With SKIFF_WRITE_DOCS=1 it writes the file.
func Check(t testing.TB, path string, want []byte) {
	t.Helper()
	if os.Getenv("SKIFF_WRITE_DOCS") != "" {
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(path); err != nil || !bytes.Equal(have, want) {
		t.Errorf("%s is out of date (%v); run make docs", path, err)
	}
}
