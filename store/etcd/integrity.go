package etcd

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/skiff-k8s/skiff/store/etcd/snapshot"
)

var (
	// ErrDataMissing is the cause of a DataError for a directory that once held a member.
	ErrDataMissing = errors.New("it is missing, although this member has run before (is its disk mounted?)")
	// ErrDiverged is the cause of a DataError for a member whose data differs from the majority's.
	ErrDiverged = errors.New("it differs from the data of the other members")
)

// DataError reports data that a member must not serve. A restart does not fix it.
type DataError struct {
	Dir   string
	Cause error
	// Database is the member's database file if it is intact and can be restored from.
	Database string
	// Members is the size of the cluster according to the database, or 0 if unknown.
	Members int
}

func (e *DataError) Error() string {
	return fmt.Sprintf("cannot use the etcd data in %s: %v", e.Dir, e.Cause)
}

func (e *DataError) Unwrap() error { return e.Cause }

// startup is what a data directory needs before etcd opens it.
type startup int

const (
	startExisting startup = iota
	startEmpty
	startOver     // the first start was interrupted
	startRestored // a restore was interrupted at its last step
)

// Check returns a *DataError if the member cannot start. It changes nothing, and the member
// must not be running.
func (d Dir) Check() error {
	_, err := d.inspect()
	return err
}

func (d Dir) inspect() (startup, error) {
	state, err := d.state()
	if err != nil {
		return 0, err
	}
	empty := !d.has(memberDir, "snap") && !wal.Exist(datadir.ToWALDir(d.Path))
	switch {
	case !d.has(memberDir) && d.has(stagingDir, memberDir):
		return startRestored, nil
	case empty && state == StateInitialized:
		return 0, &DataError{Dir: d.Path, Cause: ErrDataMissing}
	case empty:
		return startEmpty, nil
	case d.has(memberDir, divergedFile):
		return 0, &DataError{Dir: d.Path, Cause: ErrDiverged}
	}
	problem := &DataError{Dir: d.Path}
	db, err := readDatabase(dbPath(d.Path))
	if err == nil {
		problem.Database, problem.Members = dbPath(d.Path), db.members
		err = d.checkWAL(db)
	}
	switch {
	case err == nil, errors.Is(err, fs.ErrPermission):
		return startExisting, err
	case state == StateNew && !db.hasKeys:
		return startOver, nil
	}
	problem.Cause = err
	return 0, problem
}

// prepare makes a locked directory ready for etcd.
func (d Dir) prepare() error {
	plan, err := d.inspect()
	if err != nil {
		return err
	}
	switch plan {
	case startEmpty:
		return d.setState(StateNew)
	case startOver:
		_, err := d.moveAside()
		return err
	case startRestored:
		return d.finishRestore()
	}
	// An abandoned restore must not replace data that is lost later.
	return os.RemoveAll(d.at(stagingDir))
}

type databaseSummary struct {
	applied uint64 // index of the last Raft entry
	members int
	hasKeys bool
}

func readDatabase(path string) (db databaseSummary, err error) {
	err = snapshot.View(path, func(tx *bbolt.Tx) error {
		if keys := tx.Bucket(schema.Key.Name()); keys != nil {
			first, _ := keys.Cursor().First()
			db.hasKeys = first != nil
		}
		if members := tx.Bucket(schema.Members.Name()); members != nil {
			db.members = members.Stats().KeyN
		}
		if meta := tx.Bucket(schema.Meta.Name()); meta != nil {
			if index := meta.Get(schema.MetaConsistentIndexKeyName); len(index) == 8 {
				db.applied = binary.BigEndian.Uint64(index)
			}
		}
		if db.applied == 0 {
			return errors.New("the file holds no data")
		}
		return nil
	})
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return db, errors.New("the database member/snap/db is missing")
	case err != nil:
		return db, fmt.Errorf("database member/snap/db: %w", err)
	}
	return db, nil
}

// checkWAL verifies that the write-ahead log is readable and continues the database.
func (d Dir) checkWAL(db databaseSummary) error {
	log, err := readWAL(datadir.ToWALDir(d.Path))
	if err != nil {
		return fmt.Errorf("write-ahead log member/wal: %w", err)
	}
	// One of several members applies committed entries while it logs them, so a crash can leave
	// its log behind its database. The leader then sends those entries again.
	if log.last < db.applied && (db.members <= 1 || !log.preallocated) {
		return fmt.Errorf("the write-ahead log member/wal is truncated: it ends at entry %d, but the database is at entry %d", log.last, db.applied)
	}
	if db.applied < log.snapshot && !d.has(memberDir, "snap", fmt.Sprintf("%016x.snap.db", log.snapshot)) {
		return fmt.Errorf("the database member/snap/db is outdated: it is at entry %d, but the write-ahead log resumes at entry %d", db.applied, log.snapshot)
	}
	return nil
}
