// Package cli defines skiff's command line. The work itself is done by package cluster.
package cli
