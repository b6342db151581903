package etcd

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

func TestTally(t *testing.T) {
	type verdict struct{ confirmed, outvoted, deadlocked bool }
	for votes, want := range map[tally]verdict{
		{voters: 1, same: 1}:               {confirmed: true},
		{voters: 2, same: 1}:               {},
		{voters: 2, same: 1, different: 1}: {deadlocked: true},
		{voters: 3, same: 1, different: 1}: {},
		{voters: 3, same: 2, different: 1}: {confirmed: true},
		{voters: 4, same: 2, different: 2}: {deadlocked: true},
		{voters: 5, same: 2, different: 3}: {outvoted: true, deadlocked: true},
	} {
		if got := (verdict{votes.confirmed(), votes.outvoted(), votes.deadlocked()}); got != want {
			t.Errorf("%+v: got %+v, want %+v", votes, got, want)
		}
	}
}

func TestDivergentMemberStops(t *testing.T) {
	t.Parallel()
	all := quorum(t, 3)
	bad := all[2]
	_, err := bad.Create(t.Context(), "/value", []byte("right"), 0)
	noError(t, err)
	noError(t, bad.end(t))
	replace := func(from, to string) {
		db, err := bbolt.Open(dbPath(bad.cfg.DataDir), 0o600, nil)
		noError(t, err)
		defer db.Close()
		noError(t, db.Update(func(tx *bbolt.Tx) error {
			keys := tx.Bucket(schema.Key.Name())
			k, v := keys.Cursor().First()
			return keys.Put(k, bytes.ReplaceAll(v, []byte(from), []byte(to)))
		}))
	}
	stops := func(when string) {
		t.Helper()
		if err := bad.failure(t); !errors.Is(err, ErrDiverged) {
			t.Fatalf("%s: %v, want ErrDiverged", when, err)
		}
		if err := bad.cfg.dir().Check(); !errors.Is(err, ErrDiverged) {
			t.Errorf("%s: the next start is not prevented: %v", when, err)
		}
		for _, v := range all[:2] {
			untilWritten(t, v.Server, "/"+when+"/"+v.cfg.Name, nil)
		}
	}

	replace("right", "wrong")
	bad = bad.again(t)
	stops("at start")
	select {
	case <-bad.Ready():
		t.Error("the divergent member served")
	default:
	}

	replace("wrong", "right")
	noError(t, os.Remove(bad.cfg.dir().at(memberDir, divergedFile)))
	bad.cfg.HashInterval = 10 * time.Millisecond
	bad = bad.again(t).await(t)
	for range 50 { // writes and compactions during a comparison are not a difference
		_ = all[0].Compact(t.Context(), untilWritten(t, all[0].Server, "/busy", nil))
	}
	untilWritten(t, bad.Server, "/healthy", nil)
	bad.local.KV().Put([]byte("/only-here"), nil, lease.NoLease)
	stops("while running")
}
