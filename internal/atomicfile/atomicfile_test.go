package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestFailedWriteKeepsTheOldFile(t *testing.T) {
	for _, d := range []Durability{Durable, Volatile} {
		dir := t.TempDir()
		path, full := filepath.Join(dir, "f"), errors.New("disk full")
		if err := errors.Join(Write(path, []byte("first"), 0o600, d), Write(path, []byte("old"), 0o666, d)); err != nil {
			t.Fatal(err)
		}
		err := Fill(path, 0o600, d, func(w io.Writer) error {
			_, err := io.WriteString(w, "partial")
			return errors.Join(err, full)
		})
		if !errors.Is(err, full) {
			t.Errorf("got %v, want %v", err, full)
		}
		if text, err := os.ReadFile(path); string(text) != "old" {
			t.Errorf("content %q, %v", text, err)
		}
		if info, err := os.Stat(path); err != nil || info.Mode() != 0o666 {
			t.Errorf("file info %v, %v", info, err)
		}
		if entries, err := os.ReadDir(dir); len(entries) != 1 {
			t.Errorf("directory has %v, %v", entries, err)
		}
	}
}
