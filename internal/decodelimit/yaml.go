package decodelimit

import (
	"bytes"
	"encoding/json"

	yamlv3 "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

// YAML converts a document to JSON, unless its aliases or nesting exceed the limits.
func YAML(data []byte) ([]byte, error) {
	// The YAML decoder bounds the number of nodes that aliases add, but not their size.
	if bytes.ContainsRune(data, '&') && bytes.ContainsRune(data, '*') && !json.Valid(data) {
		var root yamlv3.Node
		if err := yamlv3.Unmarshal(data, &root); err != nil {
			return nil, err
		}
		var size int
		if err := expand(&root, 0, &size); err != nil {
			return nil, err
		}
	}
	converted, err := yaml.YAMLToJSON(data)
	if err != nil {
		return nil, err
	}
	return converted, JSON(converted, nil)
}

// expand adds the size of n, with its aliases expanded, to size.
func expand(n *yamlv3.Node, depth int, size *int) error {
	if n.Alias != nil {
		n = n.Alias
	}
	if depth > MaxDepth {
		return errDepth
	}
	if *size += len(n.Value) + 2; *size > maxExpanded {
		return errAliases
	}
	for _, child := range n.Content {
		if err := expand(child, depth+1, size); err != nil {
			return err
		}
	}
	return nil
}
