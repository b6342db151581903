// Package join discovers a cluster and obtains the credentials and settings that a new machine
// needs.
package join
