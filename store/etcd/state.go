package etcd

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

// State records whether a data directory has ever served a request.
type State string

const (
	// StateUnknown means that there is no record.
	StateUnknown State = ""
	// StateNew means that the member has not served yet, so it may bootstrap or join.
	StateNew State = "new"
	// StateInitialized means that the member has served, so it must never bootstrap again.
	StateInitialized State = "initialized"
)

// ReadState reads a state file. Content that it does not recognize counts as StateInitialized.
func ReadState(path string) (State, error) {
	text, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return StateUnknown, nil
	case err != nil:
		return StateUnknown, fmt.Errorf("read the etcd state file: %w", err)
	case State(bytes.TrimSpace(text)) == StateNew:
		return StateNew, nil
	}
	return StateInitialized, nil
}

// WriteState durably updates a state file.
func WriteState(path string, s State) error {
	if current, err := ReadState(path); err != nil || current == s {
		return err
	}
	return atomicfile.Write(path, []byte(s+"\n"), 0o600, atomicfile.Durable)
}

// Dir is the data directory of a member.
type Dir struct {
	Path string
	// StateFile is as in Config.
	StateFile string
}

func (c *Config) dir() Dir { return Dir{Path: c.DataDir, StateFile: c.StateFile} }

// Entries of a data directory.
const (
	memberDir    = "member"
	stagingDir   = "restored"
	stateFile    = "state"
	divergedFile = "diverged"
)

func (d Dir) at(names ...string) string { return filepath.Join(d.Path, filepath.Join(names...)) }

func (d Dir) has(names ...string) bool {
	_, err := os.Lstat(d.at(names...))
	return !errors.Is(err, fs.ErrNotExist)
}

// state combines the records inside and outside the directory. The stricter one counts.
func (d Dir) state() (State, error) {
	inside, err := ReadState(d.at(stateFile))
	if err != nil || inside == StateInitialized || d.StateFile == "" {
		return inside, err
	}
	outside, err := ReadState(d.StateFile)
	if outside == StateUnknown {
		return inside, err
	}
	return outside, err
}

func (d Dir) setState(s State) error {
	if err := WriteState(d.at(stateFile), s); err != nil || d.StateFile == "" {
		return err
	}
	err := WriteState(d.StateFile, s)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		// In a container, the data directory can be the only writable place.
		if outside, readErr := ReadState(d.StateFile); readErr == nil && outside == StateUnknown {
			return nil
		}
	}
	return err
}
