package audit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

func TestRotation(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "audit.log")
	for _, name := range []string{"audit.log", "audit-2001-01-01T00-00-00.000.log", "audit-other.log"} {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, 600<<10), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f, err := openFile(path, LogConfig{MaxSize: 1, MaxAge: 10, Compress: true})
	if err != nil {
		t.Fatal(err)
	}
	const event = 1500 << 10 // larger than a file may be
	_, err = f.Write(make([]byte, event))
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	var files []string
	if err := wait.PollUntilContextTimeout(t.Context(), 5*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		files, err = filepath.Glob(filepath.Join(dir, "*"))
		return len(files) == 3 && strings.HasSuffix(files[0], ".log.gz") && filepath.Base(files[1]) == "audit-other.log", err
	}); err != nil {
		t.Fatalf("got %v, want the log, one compressed backup and the unrelated file", files)
	}
	if info, err := os.Stat(path); err != nil || info.Size() != event || info.Mode().Perm() != 0o600 {
		t.Errorf("got %+v, %v, want a private file with the whole event", info, err)
	}
}
