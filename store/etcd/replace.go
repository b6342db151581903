package etcd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
	"github.com/skiff-k8s/skiff/store/etcd/snapshot"
)

// Restore replaces the member with one restored from a snapshot, and returns where it moved the
// previous data, if there was any. It sets r.DataDir itself. If it is interrupted, the next start
// serves either the previous or the restored data. The directory itself stays in place, because
// it can be a mount point or a symbolic link.
func (d Dir) Restore(r snapshot.Restoration) (aside string, err error) {
	unlock, err := lockDataDir(d.Path)
	if err != nil {
		return "", err
	}
	defer unlock()
	r.DataDir = d.at(stagingDir)
	if err := os.RemoveAll(r.DataDir); err != nil {
		return "", err
	}
	if err := snapshot.Restore(r); err != nil {
		return "", err
	}
	if err := d.setState(StateInitialized); err != nil {
		return "", err
	}
	if aside, err = d.moveAside(); err != nil {
		return "", err
	}
	return aside, d.finishRestore()
}

func (d Dir) finishRestore() error {
	if err := os.RemoveAll(d.at(removedFile)); err != nil {
		return err
	}
	if err := os.Rename(d.at(stagingDir, memberDir), d.at(memberDir)); err != nil {
		return fmt.Errorf("move the restored etcd data into place: %w", err)
	}
	return errors.Join(os.Remove(d.at(stagingDir)), atomicfile.SyncDir(d.Path))
}

// Reset moves the member's data aside and returns where to. The caller must already have
// configured the member to join a cluster: otherwise its next start creates an empty one.
func (d Dir) Reset() (aside string, err error) {
	unlock, err := lockDataDir(d.Path)
	if err != nil {
		return "", err
	}
	defer unlock()
	if err := os.RemoveAll(d.at(stagingDir)); err != nil {
		return "", err
	}
	if aside, err = d.moveAside(); err != nil {
		return "", err
	}
	return aside, errors.Join(os.RemoveAll(d.at(removedFile)), d.setState(StateNew))
}

// moveAside moves the member to a new directory beside the data directory, or inside it if the
// data directory is on a file system of its own.
func (d Dir) moveAside() (aside string, err error) {
	if !d.has(memberDir) {
		return "", nil
	}
	name := "before-" + time.Now().UTC().Format("20060102T150405Z")
	for _, aside := range []string{filepath.Clean(d.Path) + "." + name, d.at(name)} {
		if err = os.Mkdir(aside, 0o700); errors.Is(err, fs.ErrExist) {
			aside, err = os.MkdirTemp(filepath.Dir(aside), filepath.Base(aside)+"-")
		}
		if err != nil {
			continue
		}
		if err = os.Rename(d.at(memberDir), filepath.Join(aside, memberDir)); err == nil {
			return aside, errors.Join(atomicfile.SyncDir(aside), atomicfile.SyncDir(filepath.Dir(aside)))
		}
		_ = os.Remove(aside) // empty
	}
	return "", fmt.Errorf("move the previous etcd data aside: %w", err)
}
