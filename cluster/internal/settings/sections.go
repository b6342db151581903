package settings

import (
	"reflect"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// Data format 1 keeps some settings in optional sections. These functions replace a section with
// a copy before it is changed, so that a shallow copy of a Config is a snapshot of its settings.

func externalEtcd(c *config.Config) *config.ExternalEtcd {
	c.Etcd = new(ptr.Deref(c.Etcd, config.ExternalEtcd{}))
	return c.Etcd
}

func registries(c *config.Config) *config.Registries {
	c.Registries = new(ptr.Deref(c.Registries, config.Registries{}))
	return c.Registries
}

// plainHTTP merges the two lists of format 1: one from the flag, one from the cluster file.
func plainHTTP(c *config.Config) *[]string {
	r := registries(c)
	c.PlainHTTPRegistries, r.PlainHTTP = slices.Concat(r.PlainHTTP, c.PlainHTTPRegistries), nil
	return &c.PlainHTTPRegistries
}

func dropEmptySections(c *config.Config) {
	if c.Etcd != nil && reflect.ValueOf(*c.Etcd).IsZero() {
		c.Etcd = nil
	}
	if c.Registries != nil && reflect.ValueOf(*c.Registries).IsZero() {
		c.Registries = nil
	}
}
