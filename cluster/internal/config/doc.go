// Package config is the saved configuration of a cluster or node, and the layout of its data
// directory.
package config
