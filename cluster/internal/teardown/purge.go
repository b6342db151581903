package teardown

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/host/mount"
	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

const (
	timestamp = "[0-9]*T[0-9]*Z*"
	temporary = ".new-* " + atomicfile.TempPrefix + "*"
	// ownEntries match the entries of a data directory that are removed whole.
	ownEntries = "kubeconfig share etcd.restored etcd.restored.part etcd.before-" + timestamp + " " + temporary
)

// ownDirectories lists, for each of skiff's directories, patterns for what skiff creates in it.
// Where the operator has supplied the directory as a mount point or link, nothing else is removed.
var ownDirectories = map[string]string{
	"cni":         "",
	"containers":  "bin containers images layers sandboxes",
	"etcd":        "member lock state removed restored restored.part before-" + timestamp,
	"kubelet":     "pods pki image_manager",
	"log":         "control-plane.log* node.log* pods containers",
	"manifests":   "cluster-file",
	"network":     "addresses hostports pod-cidrs runtime",
	"pki":         "ca.crt ca.key sa.key sa.pub admin.crt admin.key apiserver*.crt apiserver*.key front-proxy-*.crt front-proxy-*.key kube*.crt kube*.key etcd",
	"run":         "change.lock control-plane.* node.* cri.sock db.sock containers netns proxy-modes manifests.json resolv.conf",
	"settings":    "",
	"static-pods": "",
	"volumes":     "pvc-*",
}

// sharedDirectories are where operators keep data and backups, so they are never removed whole.
var sharedDirectories = []string{"etcd", "volumes"}

// identityFiles are removed last and in this order, so that an interrupted purge can be repeated.
var identityFiles = []string{"etcd.state", "node.json", "cluster.json"}

// Purge removes skiff's files from a data directory, and the directory if that leaves it empty.
// It returns the files and mount points that it kept.
func Purge(p config.Paths) (kept []string, err error) {
	var u purge
	err = u.dataDir(p.Dir)
	return u.kept, err
}

type purge struct{ kept []string }

func (u *purge) dataDir(dir string) error {
	err := eachEntry(dir, func(path string) error {
		name := filepath.Base(path)
		patterns, own := ownDirectories[name]
		switch {
		case own:
			return u.directory(path, patterns)
		case name == "nodes":
			return errors.Join(eachEntry(path, u.nodeDir), RemoveIfEmpty(path))
		case slices.Contains(identityFiles, name):
			return nil
		}
		return u.removeMatching(path, ownEntries)
	})
	if err != nil {
		return err
	}
	for _, name := range identityFiles {
		if err := u.remove(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return RemoveIfEmpty(dir)
}

func (u *purge) nodeDir(dir string) error {
	p := config.Paths{Dir: dir}
	for _, proof := range []string{p.Node(), p.Share(), p.NodePKI()} {
		if _, err := os.Stat(proof); err == nil {
			return u.dataDir(dir)
		}
	}
	u.keep(dir)
	return nil
}

func (u *purge) directory(dir, patterns string) error {
	mounted, err := mount.Mounted(mount.Kernel{}, dir)
	if err != nil {
		return err
	}
	if _, notLink := os.Readlink(dir); mounted || notLink == nil {
		u.keep(dir)
	} else if !slices.Contains(sharedDirectories, filepath.Base(dir)) {
		return u.remove(dir)
	}
	err = eachEntry(dir, func(path string) error { return u.removeMatching(path, patterns+" "+temporary) })
	return errors.Join(err, RemoveIfEmpty(dir))
}

func (u *purge) removeMatching(path, patterns string) error {
	for pattern := range strings.FieldsSeq(patterns) {
		if matches(pattern, filepath.Base(path)) {
			return u.remove(path)
		}
	}
	u.keep(path)
	return nil
}

func (u *purge) remove(path string) error {
	kept, err := mount.RemoveAll(path)
	u.kept = append(u.kept, kept...)
	return err
}

func (u *purge) keep(path string) {
	if filepath.Base(path) != "lost+found" {
		u.kept = append(u.kept, path)
	}
}

func eachEntry(dir string, f func(path string) error) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	for _, e := range entries {
		err = errors.Join(err, f(filepath.Join(dir, e.Name())))
	}
	return err
}

// RemoveIfEmpty removes a directory unless it has entries or is a mount point or a link.
func RemoveIfEmpty(dir string) error {
	switch err := syscall.Rmdir(dir); err {
	case nil, syscall.ENOENT, syscall.ENOTEMPTY, syscall.EEXIST, syscall.EBUSY, syscall.ENOTDIR:
		return nil
	default:
		return &fs.PathError{Op: "remove", Path: dir, Err: err}
	}
}
