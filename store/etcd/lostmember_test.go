package etcd

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestJoinedMemberThatLostItsData(t *testing.T) {
	t.Parallel()
	files := newAuthority(t).issue(time.Now().Add(time.Hour))
	first := launch(t, Config{Name: "m0", DataDir: t.TempDir(), Quorum: quorumAt(t, files)}).await(t)
	cfg := Config{Name: "m1", DataDir: t.TempDir(), StateFile: filepath.Join(t.TempDir(), "etcd.state"), Quorum: quorumAt(t, files)}
	cfg.Quorum.Join = []string{first.cfg.Quorum.clientURL()}
	second := launch(t, cfg).await(t)
	other := quorumAt(t, files)
	other.Join = cfg.Quorum.Join
	launch(t, Config{Name: "m2", DataDir: t.TempDir(), Quorum: other}).await(t)
	revision, err := second.Create(t.Context(), "/kept", []byte("x"), 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(second.end(t), os.RemoveAll(cfg.DataDir), os.Mkdir(cfg.DataDir, 0o700)); err != nil {
		t.Fatal(err)
	}

	empty := launch(t, cfg)
	select {
	case <-empty.Ready():
		t.Fatal("a member without data is serving")
	case <-empty.ended:
	}
	if err := empty.end(t); !errors.Is(err, ErrDataMissing) {
		t.Fatalf("got %v, want %v", err, ErrDataMissing)
	}

	// etcd rejects the removal until it has noticed that the member is down.
	deadline := time.Now().Add(patience)
	for range time.Tick(50 * time.Millisecond) {
		if _, err := first.local.RemoveMember(t.Context(), uint64(second.local.MemberID())); err == nil {
			break
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
	if kv, _, err := launch(t, cfg).await(t).Get(t.Context(), "/kept"); err != nil || kv.ModRevision != revision {
		t.Errorf("after joining again: %+v, %v; want revision %d", kv, err, revision)
	}
}
