// Package snapshot keeps copies of etcd's database in files, in etcd's own format: the
// database, and behind it the SHA-256 of its bytes. etcdutl reads what Save writes, and
// Restore what etcdctl saved.
//
// Owns: the file's format, and what a data directory of a restored member holds. Must not:
// speak to a member that runs.
package snapshot

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

// sector divides the size of a database: what is left over is the hash.
const sector = 512

// ErrNoHash says that a file has no hash behind its database, as a copy of a member's own
// file has not.
var ErrNoHash = errors.New("the file has no hash behind the database, so it cannot be verified")

// Save writes what a member sends. The file is there whole or not at all; one of that name
// from before is replaced.
func Save(from io.Reader, path string) (size int64, err error) {
	err = atomicfile.Fill(path, 0o600, atomicfile.Durable, func(w io.Writer) (err error) {
		size, err = copyVerified(w, from)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("save a snapshot: %w", err)
	}
	return size, nil
}

// copyVerified copies a snapshot and compares it with the hash at its end.
func copyVerified(to io.Writer, from io.Reader) (size int64, err error) {
	h, block := sha256.New(), make([]byte, 128*sector)
	for from = io.TeeReader(from, to); ; {
		n, err := io.ReadFull(from, block)
		size += int64(n)
		data := n - n%sector
		h.Write(block[:data])
		switch {
		case err == nil:
			continue
		case !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
			return 0, err
		case n-data != sha256.Size:
			return 0, ErrNoHash
		case !bytes.Equal(block[data:n], h.Sum(nil)):
			return 0, errors.New("the file is damaged: its content does not match its hash")
		}
		return size, nil
	}
}

// check compares a file with the hash at its end.
func check(path string, size int64) error {
	if size%sector != sha256.Size {
		return ErrNoHash
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = copyVerified(io.Discard, f)
	return err
}

// Info is what is in a snapshot.
type Info struct {
	// Hash is CRC-32 (Castagnoli) of all buckets' names, keys and values, as etcdutl tells it.
	Hash     uint32
	Revision int64
	// Keys is the number of keys that exist at Revision, as etcdutl reports it.
	Keys int
	Size int64
	// Version of etcd that the database is for; empty before 3.6.
	Version string
	// Checked says that the file has a hash, which is right.
	Checked bool
}

// Status reads a snapshot through, and finds whatever is damaged.
func Status(path string) (Info, error) {
	var info Info
	st, err := os.Stat(path)
	if err != nil {
		return info, fmt.Errorf("read a snapshot: %w", err)
	}
	if !st.Mode().IsRegular() {
		return info, fmt.Errorf("read a snapshot: %s is not a regular file", path)
	}
	switch err := check(path, st.Size()); {
	case err == nil:
		info.Checked = true
	case !errors.Is(err, ErrNoHash):
		return info, fmt.Errorf("snapshot %s: %w", path, err)
	}
	err = View(path, func(tx *bbolt.Tx) error {
		var damage error
		for err := range tx.Check() { // drained, because it reads the file until it is done
			damage = cmp.Or(damage, err)
		}
		if damage != nil {
			return fmt.Errorf("the file is damaged: %w", damage)
		}
		if tx.Bucket(schema.Key.Name()) == nil {
			return errors.New("not an etcd database: the key bucket is missing")
		}
		info.Size = tx.Size()
		if tx.Bucket(schema.Meta.Name()) != nil {
			if v := schema.ReadStorageVersionFromSnapshot(tx); v != nil {
				info.Version = v.String()
			}
		}
		h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
		live := map[string]bool{}
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			h.Write(name)
			keys := bytes.Equal(name, schema.Key.Name())
			err := b.ForEach(func(k, v []byte) error {
				h.Write(k)
				h.Write(v)
				if !keys {
					return nil
				}
				var kv mvccpb.KeyValue
				if err := proto.Unmarshal(v, &kv); err != nil {
					return fmt.Errorf("the file is damaged: %w", err)
				}
				if mvcc.IsTombstone(k) {
					delete(live, string(kv.Key))
				} else {
					live[string(kv.Key)] = true
				}
				info.Revision, info.Keys = mvcc.BytesToBucketKey(k).Main, len(live)
				return nil
			})
			info.Hash = h.Sum32()
			return err
		})
	})
	if err != nil {
		return info, fmt.Errorf("snapshot %s: %w", path, err)
	}
	return info, nil
}

// exists tells whether there is something at a path.
func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// quiet is for libraries that want a logger and say nothing that is not in their errors.
var quiet = zap.NewNop()
