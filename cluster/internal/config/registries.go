package config

import (
	"github.com/skiff-k8s/skiff/containers/image"
)

// Registries says how the built-in runtime reaches registries. One of another kind has
// settings of its own (containerd: certs.d).
type Registries = image.Registries

// AllRegistries are all that the node was told about them.
func (n *NodeConfig) AllRegistries() image.Registries {
	var r image.Registries
	if n.Registries != nil {
		r = *n.Registries
	}
	r.PlainHTTP = append(append([]string(nil), r.PlainHTTP...), n.PlainHTTPRegistries...)
	return r
}
