package config

import (
	"bytes"
	"errors"
	"io/fs"
	"os"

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
