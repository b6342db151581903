package config

import (
	"path/filepath"
)

// Paths is the layout of a data directory.
type Paths struct{ Dir string }

// Files of the data directory of a node that joined.
func (p Paths) Node() string    { return filepath.Join(p.Dir, "node.json") }
func (p Paths) NodeCA() string  { return filepath.Join(p.NodePKI(), "ca.crt") }
func (p Paths) NodePKI() string { return filepath.Join(p.Kubelet(), "pki") }

// Files of the data directory.
func (p Paths) Config() string        { return filepath.Join(p.Dir, "cluster.json") }
func (p Paths) Kubeconfig() string    { return filepath.Join(p.Dir, "kubeconfig") }
func (p Paths) PKI() string           { return filepath.Join(p.Dir, "pki") }
func (p Paths) Etcd() string          { return filepath.Join(p.Dir, "etcd") }
func (p Paths) EtcdSocket() string    { return filepath.Join(p.Run(), "db.sock") } // no longer than the CRI socket's, whose length is checked
func (p Paths) Logs() string          { return filepath.Join(p.Dir, "log") }
func (p Paths) PodLogs() string       { return filepath.Join(p.Dir, "log", "pods") }
func (p Paths) ContainerLogs() string { return filepath.Join(p.Dir, "log", "containers") }
func (p Paths) Kubelet() string       { return filepath.Join(p.Dir, "kubelet") }
func (p Paths) StaticPods() string    { return filepath.Join(p.Dir, "static-pods") }
func (p Paths) Containers() string    { return filepath.Join(p.Dir, "containers") }
func (p Paths) Network() string       { return filepath.Join(p.Dir, "network") }
func (p Paths) Run() string           { return filepath.Join(p.Dir, "run") }
func (p Paths) CRISocket() string     { return filepath.Join(p.Run(), "cri.sock") }
func (p Paths) Lock(role Role) string { return filepath.Join(p.Run(), string(role)+".lock") }
func (p Paths) Log(role Role) string  { return filepath.Join(p.Logs(), string(role)+".log") }

// FileManifests is where the manifests that a cluster file names are copied to.
func (p Paths) FileManifests() string { return filepath.Join(p.Manifests(), "cluster-file") }

// LocalPathVolumes is where a node keeps its local-path volumes.
func (p Paths) LocalPathVolumes() string { return filepath.Join(p.Dir, "volumes") }

// Manifests is the directory whose files are applied, ManifestsStatus what became of them.
func (p Paths) Manifests() string       { return filepath.Join(p.Dir, "manifests") }
func (p Paths) ManifestsStatus() string { return filepath.Join(p.Run(), "manifests.json") }

// NodeDir is the data directory of a further node.
func (p Paths) NodeDir(name string) Paths { return Paths{filepath.Join(p.Dir, "nodes", name)} }

// NetNS is where a further node's network namespace is mounted.
func (p Paths) NetNS(name string) string { return filepath.Join(p.Run(), "netns", name) }

// Share is where a node reads how many nodes this host is divided among.
func (p Paths) Share() string { return filepath.Join(p.Dir, "share") }

// CNI is the directory of CNI configurations, unless another was asked for.
func (p Paths) CNI() string { return filepath.Join(p.Dir, "cni", "net.d") }

// Settings is where a role notes with which settings it runs, and settings of the configuration
// are those that it reads at its start only: when they differ, it starts again.
func (p Paths) Settings(role Role) string { return filepath.Join(p.Run(), string(role)+".settings") }

// InheritedFiles holds the files of settings that this machine inherited from the cluster.
func (p Paths) InheritedFiles() string { return filepath.Join(p.Dir, "settings") }
