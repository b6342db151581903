package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

// Role names a process of a cluster.
type Role string

const (
	ControlPlane Role = "control-plane"
	Node         Role = "node"
)

func ReadIfExists(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

// WriteDurably replaces a file of the data directory so that it survives a power failure.
func WriteDurably(path string, data []byte, mode fs.FileMode) error {
	return atomicfile.Write(path, data, mode, atomicfile.Durable)
}

func WriteIfChanged(path string, text []byte, mode fs.FileMode) error {
	if have, err := os.ReadFile(path); err == nil && bytes.Equal(have, text) {
		return nil
	}
	return WriteDurably(path, text, mode)
}

// CheckUnused returns an error unless a new cluster or node can be created in dir. Empty
// directories are allowed, since they may be the operator's mount points. missing is the
// configuration file that was not found.
func CheckUnused(dir, missing string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("--data-dir: %w", err)
	}
	for _, e := range entries {
		name := e.Name()
		if slices.Contains([]string{"log", "lost+found", "run", "settings"}, name) || strings.HasPrefix(name, atomicfile.TempPrefix) {
			continue
		}
		if inside, err := os.ReadDir(filepath.Join(dir, name)); err == nil && !slices.ContainsFunc(inside, func(e fs.DirEntry) bool { return e.Name() != "lost+found" }) {
			continue
		}
		return fmt.Errorf("--data-dir %s contains %q but no %s; if it held a cluster or node, restore %[3]s from a backup, otherwise use an empty directory", dir, name, missing)
	}
	return nil
}
