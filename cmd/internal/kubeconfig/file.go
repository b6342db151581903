package kubeconfig

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

const maxSize = 16 << 20

// edit applies change to the user's kubeconfig and returns its path.
func (u User) edit(change func(*api.Config)) (path string, err error) {
	if path, err = u.path(); err != nil {
		return "", err
	}
	err = u.do(func() error {
		// Nothing is created, not even the lock, unless there is a change.
		if r, err := u.prepare(path, change); r == nil {
			return err
		}
		unlock, err := lock(path)
		if err != nil {
			return err
		}
		defer unlock()
		r, err := u.prepare(path, change)
		if r == nil {
			return err
		}
		return r.write()
	})
	if err != nil {
		return "", fmt.Errorf("%s was not changed: %v", path, err)
	}
	return path, nil
}

// path returns the first file in KUBECONFIG, whose entries take precedence, or ~/.kube/config.
// It skips the admin kubeconfigs in data directories, which skiff overwrites.
func (u User) path() (string, error) {
	for _, path := range filepath.SplitList(os.Getenv("KUBECONFIG")) {
		_, err := os.Lstat(filepath.Join(filepath.Dir(path), "cluster.json"))
		if path != "" && (err != nil || filepath.Base(path) != "kubeconfig") {
			return filepath.Abs(path)
		}
	}
	if !filepath.IsAbs(u.home) {
		return "", fmt.Errorf("the home directory of user %d is unknown; set KUBECONFIG", u.uid)
	}
	return filepath.Join(u.home, ".kube", "config"), nil
}

// replacement is the new content of a file. backup is the old content if that has comments or
// fields that the new one loses.
type replacement struct {
	path         string
	text, backup []byte
}

// prepare returns nil if change has no effect or fails.
func (u User) prepare(path string, change func(*api.Config)) (*replacement, error) {
	path, old, err := u.read(path)
	if err != nil {
		return nil, err
	}
	c, err := clientcmd.Load(old)
	if err != nil {
		return nil, fmt.Errorf("it is not a valid kubeconfig: %w", err)
	}
	before, err := clientcmd.Write(*c)
	if err != nil {
		return nil, err
	}
	change(c)
	r := &replacement{path: path}
	if r.text, err = clientcmd.Write(*c); err != nil || bytes.Equal(r.text, before) {
		return nil, err
	}
	if !bytes.Equal(old, before) {
		r.backup = old
	}
	return r, nil
}

func (r *replacement) write() error {
	if len(r.backup) > 0 {
		name := fmt.Sprintf("%s.backup-%.4x", r.path, sha256.Sum256(r.backup))
		if err := atomicfile.Write(name, r.backup, 0o600, atomicfile.Durable); err != nil {
			return err
		}
	}
	return atomicfile.Write(r.path, r.text, 0o600, atomicfile.Durable)
}

// read returns the file that path refers to, so that a link survives the update, and its content.
func (u User) read(path string) (target string, text []byte, err error) {
	for p := path; u.uid == 0 && p != "/"; p = filepath.Dir(p) {
		if info, err := os.Lstat(p); err == nil && owner(info) != 0 {
			return "", nil, fmt.Errorf("%s belongs to user %d; use sudo from that account", p, owner(info))
		}
	}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return path, nil, nil
	}
	if target, err = filepath.EvalSymlinks(path); err != nil {
		return "", nil, err
	}
	// Opening for writing respects a file that its owner made read-only.
	f, err := os.OpenFile(target, os.O_RDWR|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		return "", nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() || owner(info) != u.uid {
		return "", nil, fmt.Errorf("it is not a regular file owned by user %d", u.uid)
	}
	if text, err = io.ReadAll(io.LimitReader(f, maxSize+1)); len(text) > maxSize {
		err = fmt.Errorf("it is larger than the limit of %d MiB", maxSize>>20)
	}
	return target, text, err
}

func owner(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// lock takes the lock file that kubectl uses.
func lock(path string) (unlock func(), _ error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	path += ".lock"
	for range 100 {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o600)
		if err == nil {
			return func() { _, _ = f.Close(), os.Remove(path) }, nil
		}
		if !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil, fmt.Errorf("another program is editing it; if none is, delete %s", path)
}
