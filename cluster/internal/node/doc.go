// Package node composes the kubelet, container runtime, proxy, DNS and pod network, in one
// process or standalone.
package node
