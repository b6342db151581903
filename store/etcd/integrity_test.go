package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"github.com/skiff-k8s/skiff/store"
	"github.com/skiff-k8s/skiff/store/etcd/snapshot"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// failure waits for the member to stop by itself.
func (v *voter) failure(t *testing.T) error {
	t.Helper()
	select {
	case err := <-v.done:
		v.done <- err
		return err
	case <-time.After(patience):
		t.Fatal("the member is still running")
		return nil
	}
}

func configIn(root string) Config {
	return Config{DataDir: filepath.Join(root, "etcd"), StateFile: filepath.Join(root, "etcd.state")}
}

func TestDamagedDataDir(t *testing.T) {
	const keys = 20
	original := t.TempDir()
	c := configIn(original)
	c.Socket = filepath.Join(t.TempDir(), "s")
	noError(t, os.Mkdir(c.DataDir, 0o700))
	s, stop := run(t, c)
	for i := range keys {
		_, err := s.Create(t.Context(), fmt.Sprint("/k/", i), bytes.Repeat([]byte("v"), 4000), 0)
		noError(t, err)
	}
	backup := snapshot.Restoration{Snapshot: saved(t, c.Socket), Name: "default", PeerURL: AlonePeerURL, BumpRevision: 1000}
	noError(t, stop())
	clone := func(t *testing.T) Config {
		root := t.TempDir()
		noError(t, os.CopyFS(root, os.DirFS(original)))
		return configIn(root)
	}
	serves := func(t *testing.T, c Config) (revision int64) {
		s, stop := run(t, c)
		page, err := s.List(t.Context(), "/k/", store.ListOptions{})
		if err != nil || page.Count != keys {
			t.Errorf("got %d keys, %v; want %d", page.Count, err, keys)
		}
		noError(t, stop())
		return page.Revision
	}
	truncate := func(size int64) func(string) error {
		return func(path string) error { return os.Truncate(path, size) }
	}
	overwrite := func(path string) error {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt(bytes.Repeat([]byte{0x55}, 64<<10), 2*int64(os.Getpagesize()))
		return errors.Join(err, f.Close())
	}
	const db, log = "member/snap/db", "member/wal/0000000000000000-0000000000000000.wal"
	for _, test := range []struct {
		name, path string
		damage     func(string) error
	}{
		{"directory missing", ".", os.RemoveAll},
		{"member missing", "member", os.RemoveAll},
		{"database missing", db, os.Remove},
		{"database empty", db, truncate(0)},
		{"database header only", db, truncate(5000)},
		{"database truncated", db, truncate(40000)},
		{"database overwritten", db, overwrite},
		{"WAL missing", log, os.Remove},
		{"WAL empty", log, truncate(0)},
		{"WAL truncated", log, truncate(40000)},
		{"WAL overwritten", log, overwrite},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c := clone(t)
			noError(t, test.damage(c.dir().at(test.path)))
			s, err := New(c)
			noError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			err = s.Run(ctx)
			problem, ok := errors.AsType[*DataError](err)
			if !ok || (problem.Database != "") != (test.path == log) {
				t.Fatalf("got %#v, want a DataError that offers the database only if it is intact", err)
			}
			if test.path == db || test.path == log {
				noError(t, errors.Join(os.Remove(c.StateFile), os.Remove(c.dir().at(stateFile))))
				if c.dir().Check() == nil {
					t.Error("the damage is not detected without state files")
				}
			}
			r := backup
			if problem.Database != "" {
				r.Snapshot, r.SkipHash = problem.Database, true
			}
			_, err = c.dir().Restore(r)
			noError(t, err)
			serves(t, c)
		})
	}
	for _, movedAside := range []bool{false, true} {
		t.Run(fmt.Sprint("interrupted restore, moved aside ", movedAside), func(t *testing.T) {
			c, r := clone(t), backup
			r.DataDir = c.dir().at(stagingDir)
			noError(t, snapshot.Restore(r))
			if movedAside {
				_, err := c.dir().moveAside()
				noError(t, err)
			}
			if restored := serves(t, c) > r.BumpRevision; restored != movedAside || c.dir().has(stagingDir) {
				t.Errorf("restored: %t, staging directory left: %t", restored, c.dir().has(stagingDir))
			}
		})
	}
}

func TestInterruptedFirstStart(t *testing.T) {
	c := configIn(t.TempDir())
	noError(t, os.Mkdir(c.DataDir, 0o700))
	noError(t, c.dir().prepare())
	noError(t, os.MkdirAll(filepath.Dir(dbPath(c.DataDir)), 0o700))
	noError(t, os.WriteFile(dbPath(c.DataDir), make([]byte, 100), 0o600))
	setSegmentBytes()
	w, err := wal.Create(zap.NewNop(), c.dir().at(memberDir, "wal"), nil)
	noError(t, err)
	noError(t, w.Close())
	launch(t, c).await(t)
	if state, err := ReadState(c.StateFile); err != nil || state != StateInitialized {
		t.Errorf("state is %q, %v", state, err)
	}
}

func TestPanicUnderRequestFailsMember(t *testing.T) {
	v := launch(t, Config{DataDir: t.TempDir()}).await(t)
	defer v.local.HardStop()
	if _, err := v.local.Range(t.Context(), nil); !errors.Is(err, store.ErrClosed) {
		t.Errorf("request: %v, want ErrClosed", err)
	}
	if err := v.failure(t); err == nil || !strings.Contains(err.Error(), "panicked") {
		t.Errorf("Run: %v, want the panic", err)
	}
}

func TestRequestDuringShutdownIsNotAFailure(t *testing.T) {
	v := launch(t, Config{DataDir: t.TempDir()}).await(t)
	if err := v.end(t); err != nil {
		t.Fatal(err)
	}
	if _, err := v.local.Range(t.Context(), nil); !errors.Is(err, store.ErrClosed) || len(v.Server.failure) > 0 {
		t.Errorf("request: %v with %d failures, want ErrClosed and none", err, len(v.Server.failure))
	}
}
