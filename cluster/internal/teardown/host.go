// Package teardown removes the mounts, cgroups and files that skiff created for a data directory,
// and leaves the operator's in place.
package teardown

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/host/cgroup"
	"github.com/skiff-k8s/skiff/host/mount"
)

// Unmount unmounts a node's pod volumes, container file systems and namespaces. Any other mount at
// or below the data directory is the operator's.
func Unmount(p config.Paths) error {
	runtime := filepath.Join(p.Run(), "containers")
	errs := []error{mount.UnmountAll(mount.Kernel{}, filepath.Join(runtime, "probe"))}
	for _, dir := range []string{filepath.Join(p.Kubelet(), "pods"), filepath.Join(runtime, "containers"), filepath.Join(runtime, "sandboxes"), p.NetNS("")} {
		entries, err := os.ReadDir(dir)
		if !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
		for _, e := range entries {
			if e.Type() != fs.ModeSymlink {
				errs = append(errs, mount.UnmountAll(mount.Kernel{}, filepath.Join(dir, e.Name())))
			}
		}
	}
	return errors.Join(errs...)
}

// RemoveCgroups kills the processes in a node's cgroups and removes those.
func RemoveCgroups(n *config.NodeConfig) error {
	tree, err := cgroup.Open("/sys/fs/cgroup")
	if err != nil {
		return err
	}
	if own := ownCgroup(n); own != "" {
		return tree.Remove(own)
	}
	return nil
}

// ownCgroup is the whole cgroup root only if skiff generated its name. One given with
// --cgroup-root can hold the operator's processes too.
func ownCgroup(n *config.NodeConfig) string {
	const generated = "/skiff-[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]"
	switch root := path.Join("/", n.CgroupRoot); {
	case matches(generated, root), matches(generated+"/nodes/*", root):
		return root
	case root == "/":
		return "" // /kubepods can be another kubelet's
	default:
		return path.Join(root, "kubepods")
	}
}

func matches(pattern, name string) bool {
	ok, _ := path.Match(pattern, name) // the patterns are constants
	return ok
}
