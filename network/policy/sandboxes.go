package policy

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

// savedSandbox is the file that records an admitted sandbox.
type savedSandbox struct {
	Namespace string       `json:"namespace"`
	Name      string       `json:"name"`
	UID       string       `json:"uid"`
	Addresses []netip.Addr `json:"addresses"`
}

// Resume records admitted sandboxes in dir from now on, and loads those of an earlier process
// that are still attached. Without it, a restart leaves a pod unprotected until the API has its
// addresses. Call it before Run and Admit.
func (e *Enforcer) Resume(dir string, attached func(id string) bool) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create the NetworkPolicy state directory: %w", err)
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("read the NetworkPolicy state directory: %w", err)
	}
	e.stateDir = dir
	for _, f := range files {
		var s savedSandbox
		text, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil || json.Unmarshal(text, &s) != nil || !attached(f.Name()) {
			e.deleteSandbox(f.Name())
			continue
		}
		e.tell(f.Name(), sandbox{name{s.Namespace, s.Name}, s.UID, s.Addresses})
	}
	return nil
}

func (e *Enforcer) saveSandbox(id string, s savedSandbox) error {
	if e.stateDir == "" {
		return nil
	}
	text, err := json.Marshal(s)
	if err == nil {
		err = atomicfile.Write(filepath.Join(e.stateDir, id), text, 0o600, atomicfile.Volatile)
	}
	if err != nil {
		return fmt.Errorf("record the addresses of pod %s/%s: %w", s.Namespace, s.Name, err)
	}
	return nil
}

func (e *Enforcer) deleteSandbox(id string) {
	if e.stateDir != "" {
		_ = os.Remove(filepath.Join(e.stateDir, id)) // Resume ignores a file that stays
	}
}
