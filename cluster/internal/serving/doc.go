// Package serving is the setup that all processes share: logging, API clients, leader election
// and the health and metrics ports.
package serving
