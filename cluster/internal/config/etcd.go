package config

import (
	"fmt"
	"path/filepath"
	"strings"
)

// etcd's usual ports, where its members find each other and clients find them.
const (
	EtcdClientPort = 2379
	EtcdPeerPort   = 2380
)

// SeveralMembers says that the control plane has, or may get, others beside it whose etcd
// is one with its own.
func (c *Config) SeveralMembers() bool {
	return c.ControlPlaneEndpoint != "" && c.Etcd == nil && !c.Lacks(APIServer)
}

// ExternalEtcd is an etcd that others run, or what speaks its protocol (kine).
type ExternalEtcd struct {
	// Servers are the URLs of its members.
	Servers []string `json:"servers"`
	// Prefix of all keys; empty: /registry.
	Prefix string `json:"prefix,omitempty"`
	// CAFile verifies the servers; CertFile and KeyFile are shown to them.
	CAFile   string `json:"caFile,omitempty"`
	CertFile string `json:"certFile,omitempty"`
	KeyFile  string `json:"keyFile,omitempty"`
}

// Absolute makes file names independent of the working directory.
func (e *ExternalEtcd) Absolute() error {
	for _, f := range []*string{&e.CAFile, &e.CertFile, &e.KeyFile} {
		if *f == "" {
			continue
		}
		path, err := filepath.Abs(*f)
		if err != nil {
			return fmt.Errorf("find %s: %w", *f, err)
		}
		*f = path
	}
	return nil
}

// KeyPrefix is the prefix of all keys as the API server's parts want it: with slashes around.
func (e *ExternalEtcd) KeyPrefix() string {
	if e == nil || strings.Trim(e.Prefix, "/") == "" {
		return "/registry/"
	}
	return "/" + strings.Trim(e.Prefix, "/") + "/"
}
