package config

import (
	"encoding/json"
	"fmt"
	"os"
)

// LoadNode reads the configuration of a node that joined; fs.ErrNotExist if dir holds none.
func LoadNode(dir string) (*NodeConfig, error) {
	path := (Paths{dir}).Node()
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read node configuration: %w", err)
	}
	var n NodeConfig
	if err := json.Unmarshal(text, &n); err != nil {
		return nil, fmt.Errorf("%s is damaged (%w); join again with another --data-dir", path, err)
	}
	return &n, nil
}

func (n *NodeConfig) Save(dir string) error {
	text, err := json.MarshalIndent(n, "", "  ")
	if err != nil {
		return fmt.Errorf("encode node configuration: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}
	return WriteDurably((Paths{dir}).Node(), append(text, '\n'), 0o600)
}
