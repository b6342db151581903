// Package atomicfile replaces files so that readers see the old content or the new, never a part.
//
// The temporary file is in the target's directory and its name starts with TempPrefix. A crash
// can leave one behind, so code that lists such a directory must ignore them.
package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// TempPrefix starts the name of every temporary file.
const TempPrefix = ".tmp-"

// Durability is whether a write must survive a power failure.
type Durability bool

const (
	// Durable syncs the file and its directory.
	Durable Durability = true
	// Volatile syncs nothing. It suits state that is discarded at boot.
	Volatile Durability = false
)

// Write replaces path with data. The file gets exactly mode, whatever the umask.
func Write(path string, data []byte, mode fs.FileMode, d Durability) error {
	return Fill(path, mode, d, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// Fill replaces path with what fill writes. If fill fails, path is unchanged.
func Fill(path string, mode fs.FileMode, d Durability, fill func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), TempPrefix+"*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err = fill(f); err == nil {
		err = f.Chmod(mode)
	}
	if err == nil && d == Durable {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, errors.Join(err, os.Remove(f.Name())))
	}
	if d == Durable {
		return SyncDir(filepath.Dir(path))
	}
	return nil
}

// SyncDir makes the creations, renames and deletions in a directory durable.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	return errors.Join(f.Sync(), f.Close())
}
