// Package controlplane composes the store, API server, scheduler and controllers, in one process
// or standalone.
package controlplane
