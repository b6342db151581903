package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
)

// Open is Load with errors that tell a user how to select a cluster.
func Open(dir string) (*Config, error) {
	c, err := config.Load(dir)
	if !errors.Is(err, fs.ErrNotExist) {
		return c, err
	}
	if _, err := os.Stat(config.Paths{Dir: dir}.Node()); err == nil {
		return nil, fmt.Errorf("no cluster in %s, only an agent; run this command on a server", dir)
	}
	return nil, fmt.Errorf("no cluster in %s; start one with skiff up, or select one from skiff ls with --name or --data-dir", dir)
}

// inventory finds data directories: those in home, and those that registered has links to.
type inventory struct{ home, registered string }

var hostInventory = inventory{config.DefaultDir(""), hostnet.ClustersElsewhere}

// List returns the clusters and agents on this host, ordered by name. It does not contact them.
func List() ([]Summary, error) { return hostInventory.list() }

// Find returns the data directory of the named cluster, wherever it was created. If there is no
// such cluster, it returns the directory that a new one would get.
func Find(name string) (string, error) { return hostInventory.find(name) }

func (v inventory) list() ([]Summary, error) {
	dirs, err := v.dirs()
	out := []Summary{}
	for _, dir := range dirs {
		s, err := Summarize(dir)
		if err != nil {
			s = Summary{DataDir: dir, State: StateUnknown, Problems: []string{err.Error()}, Processes: []ProcessStatus{}}
		}
		out = append(out, s)
	}
	slices.SortStableFunc(out, func(a, b Summary) int { return cmp.Compare(a.Name, b.Name) })
	return out, err
}

func (v inventory) find(name string) (string, error) {
	usual := filepath.Join(v.home, name)
	if mayHoldData(usual) {
		return usual, nil
	}
	dirs, err := v.dirs()
	if err != nil {
		return "", err
	}
	var found []string
	for _, dir := range dirs {
		switch c, err := config.Load(dir); {
		case errors.Is(err, fs.ErrPermission):
			return "", fmt.Errorf("find cluster %q: %w", name, err)
		case err == nil && c.Name == name:
			found = append(found, dir)
		}
	}
	switch len(found) {
	case 0:
		return usual, nil
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("%d clusters are named %q (%s); select one with --data-dir", len(found), name, strings.Join(found, ", "))
}

func (v inventory) dirs() (dirs []string, _ error) {
	seen := map[string]bool{}
	for _, parent := range []string{v.home, v.registered} {
		entries, err := os.ReadDir(parent)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("list clusters: %w", err)
		}
		for _, e := range entries {
			dir := filepath.Join(parent, e.Name())
			if target, err := os.Readlink(dir); err == nil && parent == v.registered {
				dir = target
			}
			resolved, _ := filepath.EvalSymlinks(dir) // an unreadable directory is still listed
			if key := cmp.Or(resolved, dir); !seen[key] && mayHoldData(dir) {
				seen[key] = true
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs, nil
}

// mayHoldData reports whether dir has a cluster or an agent, or cannot be inspected.
func mayHoldData(dir string) bool {
	p := config.Paths{Dir: dir}
	return slices.ContainsFunc([]string{p.Config(), p.Node()}, func(path string) bool {
		_, err := os.Stat(path)
		return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
	})
}
