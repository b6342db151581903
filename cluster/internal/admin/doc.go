// Package admin manages credentials, bootstrap tokens, etcd members and snapshots.
package admin
