package manifests

import (
	"bytes"

	"go.yaml.in/yaml/v3"
)

// maxExpanded limits the size of a file once its YAML aliases are expanded.
const maxExpanded = 2 * maxFile

// expandedSize estimates the size of a YAML document with its aliases expanded. It stops counting
// beyond maxExpanded.
func expandedSize(text []byte) (int, error) {
	if !bytes.ContainsRune(text, '*') || !bytes.ContainsRune(text, '&') {
		return len(text), nil
	}
	var root yaml.Node
	if err := yaml.Unmarshal(text, &root); err != nil {
		return 0, err
	}
	anchors := map[*yaml.Node]int{}
	var measure func(*yaml.Node) int
	measure = func(n *yaml.Node) int {
		size := 1 + len(n.Value) + anchors[n.Alias] // an anchor precedes its aliases
		for _, child := range n.Content {
			size = min(size+measure(child), maxExpanded+1)
		}
		if n.Anchor != "" {
			anchors[n] = size
		}
		return size
	}
	return measure(&root), nil
}
