package settings

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// Fingerprint identifies everything that a process reads at start. A running process with
// another fingerprint must be restarted.
type Fingerprint string

// OfControlPlane returns the fingerprint of the control plane process.
func OfControlPlane(c *config.Config) Fingerprint {
	return Fingerprint(digest(describe(c, ControlPlane)))
}

// OfNode returns the fingerprint of a node process. host is the cluster if n is its first node,
// which also forwards the host's ports, and nil otherwise.
func OfNode(n *config.NodeConfig, host *config.Config) Fingerprint {
	registries, _ := json.Marshal(n.AllRegistries()) // cannot fail; includes fields that only Go callers set
	text := fmt.Appendf(describe(n.AsConfig(), Node), "%s\n%s\n", n.Server, registries)
	if host != nil {
		text = fmt.Append(text, host.PortMappings(slog.New(slog.DiscardHandler)))
	}
	return Fingerprint(digest(text))
}

func describe(c *config.Config, p Process) (out []byte) {
	for _, s := range All() {
		if s.ReadBy&p == 0 {
			continue
		}
		// A file that cannot be read counts as empty here. The process that needs it reports it.
		text, _ := s.mapInputs(s.get(c), func(path string) (string, error) {
			content, _ := readInput(path)
			return path + "@" + digest(content), nil
		})
		if len(text) > 0 {
			out = fmt.Appendf(out, "%s=%q\n", s.Flag, text)
		}
	}
	return out
}

// Record saves the fingerprint of a process that is starting.
func (f Fingerprint) Record(p config.Paths, role config.Role) error {
	if err := os.WriteFile(p.Settings(role), []byte(f), 0o600); err != nil {
		return fmt.Errorf("record the settings of the %s process: %w", role, err)
	}
	return nil
}

// Recorded reports whether the process last started with this fingerprint.
func (f Fingerprint) Recorded(p config.Paths, role config.Role) bool {
	have, err := os.ReadFile(p.Settings(role))
	return err == nil && Fingerprint(have) == f
}
