// Package hostnet allocates the ports, address ranges and links that a cluster uses on its host.
package hostnet
