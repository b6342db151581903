// Package cluster is the lifecycle of a cluster on this host: it creates, starts, changes,
// supervises and stops the control plane and node processes. The packages under internal compose
// those processes. None of them holds the behavior of a component.
package cluster
