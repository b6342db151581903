package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
)

// View opens a database file read-only, verifies its structure and calls read. Damage that
// would crash bbolt is returned as an error.
func View(path string, read func(*bbolt.Tx) error) (err error) {
	file, err := os.Stat(path)
	if err != nil {
		return err
	}
	if file.Size() == 0 {
		return errors.New("the file is empty")
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the file is damaged: %v", value)
		}
	}()
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return fmt.Errorf("cannot open it as an etcd database: %w", err)
	}
	defer db.Close()
	return db.View(func(tx *bbolt.Tx) error {
		if tx.Size() > file.Size() {
			return fmt.Errorf("the file is truncated to %d of %d bytes", file.Size(), tx.Size())
		}
		// bbolt's own check reads pages on another goroutine, where a panic cannot be recovered.
		if err := tx.ForEach(checkOrder); err != nil {
			return err
		}
		return read(tx)
	})
}

func checkOrder(name []byte, bucket *bbolt.Bucket) error {
	var previous []byte
	return bucket.ForEach(func(key, _ []byte) error {
		if bytes.Compare(previous, key) >= 0 {
			return fmt.Errorf("the file is damaged: the keys of bucket %.32q are out of order", name)
		}
		previous = key
		return nil
	})
}
