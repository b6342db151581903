package admin

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/process"
	"github.com/skiff-k8s/skiff/store/etcd"
)

// EtcdDir is an etcd data directory with its state file beside it.
func EtcdDir(path string) etcd.Dir {
	return etcd.Dir{Path: path, StateFile: filepath.Clean(path) + ".state"}
}

// CheckStore returns an error with recovery instructions if a stopped control plane cannot start
// because its keys or its etcd data are lost or damaged.
func CheckStore(p config.Paths) error {
	if err := RemovedMember(p); err != nil {
		return err
	}
	c, err := config.Load(p.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if pid, err := process.Running(p.Lock(config.ControlPlane)); err != nil || pid != 0 {
		return err
	}
	if err := checkIdentity(c, p); err != nil || !embedsEtcd(c) {
		return err
	}
	err = EtcdDir(p.Etcd()).Check()
	if errors.Is(err, etcd.ErrDataMissing) && c.Joined != nil {
		return nil // the member asks the cluster whether it may join again
	}
	return WithRecovery(err)
}

func embedsEtcd(c *config.Config) bool { return c.Etcd == nil && !c.Lacks(config.APIServer) }

// checkIdentity gives the data directory a state file if it has none, and verifies that the keys
// of a cluster that has been in use still exist.
func checkIdentity(c *config.Config, p config.Paths) error {
	file := EtcdDir(p.Etcd()).StateFile
	state, err := etcd.ReadState(file)
	if err == nil && state == etcd.StateUnknown {
		state = inferState(c, p)
		if err = os.MkdirAll(p.Dir, 0o755); err == nil {
			err = etcd.WriteState(file, state)
		}
	}
	if err != nil {
		return err
	}
	if state == etcd.StateNew && c.Joined == nil && !exists(p.Kubeconfig()) {
		return nil // the kubeconfig is written after all keys
	}
	keys := []string{"ca.crt", "ca.key", "front-proxy-ca.crt", "front-proxy-ca.key", "sa.key"}
	if c.SeveralMembers() && (c.Joined != nil || exists(filepath.Join(p.PKI(), etcdClientName+".crt"))) {
		keys = append(keys, etcdCAName+".crt", etcdCAName+".key")
	}
	for _, name := range keys {
		if path := filepath.Join(p.PKI(), name); !exists(path) {
			return fmt.Errorf("%s is missing, and a new one would invalidate the cluster's credentials; copy it from a backup or another control plane, or delete the cluster with: skiff down --purge --data-dir %s", path, shellWord(p.Dir))
		}
	}
	return nil
}

// inferState decides from its other files whether a data directory has had a store.
func inferState(c *config.Config, p config.Paths) etcd.State {
	started := slices.ContainsFunc([]string{p.Lock(config.ControlPlane), p.Log(config.ControlPlane), filepath.Join(p.Kubelet(), "pods")}, exists)
	// Keys without the lock that skiff up takes to generate them were copied from a backup.
	copied := c.Joined == nil && exists(filepath.Join(p.PKI(), "ca.crt")) && !exists(filepath.Join(p.Run(), "change.lock"))
	if exists(filepath.Join(p.Etcd(), "member", "snap")) || embedsEtcd(c) && (started || copied) {
		return etcd.StateInitialized
	}
	return etcd.StateNew
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
