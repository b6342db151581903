package certificates

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestInterruptedSaveIsFinished(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	p := Pair{Cert: filepath.Join(dir, "c.crt"), Key: filepath.Join(dir, "c.key")}
	cert, key := pair(t, 2, now, now.Add(time.Hour))
	if err := errors.Join(p.Save(pair(t, 1, now, now.Add(time.Hour))), os.WriteFile(p.staged(), cert, 0o644), os.WriteFile(p.Key, key, 0o600)); err != nil {
		t.Fatal(err)
	}
	if got, err := p.Load(); err != nil || got.Leaf.SerialNumber.Int64() != 2 {
		t.Fatalf("got %v, %v", got, err)
	}
	if _, err := load(p.Cert, p.Key); err != nil {
		t.Errorf("the files still do not match: %v", err)
	}
}
