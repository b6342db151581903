package server

import (
	"crypto/tls"
	"slices"
	"strings"
	"time"
)

// Options are the server's security settings. The zero value is upstream's defaults.
type Options struct {
	// TLSMinVersion is the lowest TLS version; anything below 1.2 means 1.2.
	TLSMinVersion uint16
	// TLSCipherSuites are the TLS 1.2 cipher suites; nil means Go's defaults.
	TLSCipherSuites []uint16
	// DisableDebuggingHandlers turns off exec, attach, port-forward, run, logs and profiles.
	DisableDebuggingHandlers bool
	// DisableSystemLogHandler turns off /logs/.
	DisableSystemLogHandler bool
	// ReadOnlyPort serves pods, stats and metrics over HTTP without authentication; 0 disables it.
	ReadOnlyPort uint16
	// SystemLogDir overrides Config.LogDir as the directory that /logs/ serves.
	SystemLogDir string
	// StreamIdleTimeout closes an exec, attach or port-forward connection that carries no
	// traffic. Zero leaves that to the container runtime.
	StreamIdleTimeout time.Duration
	// TokenCacheTTL, AuthorizedCacheTTL and UnauthorizedCacheTTL are how long the API server's
	// reviews are cached. A negative value disables the cache.
	TokenCacheTTL, AuthorizedCacheTTL, UnauthorizedCacheTTL time.Duration
}

func (o Options) tlsConfig() *tls.Config {
	c := &tls.Config{MinVersion: max(o.TLSMinVersion, tls.VersionTLS12), CipherSuites: o.TLSCipherSuites, NextProtos: []string{"h2", "http/1.1"}}
	aead := func(id uint16) bool { return !strings.Contains(tls.CipherSuiteName(id), "_CBC_") }
	if len(c.CipherSuites) > 0 && !slices.ContainsFunc(c.CipherSuites, aead) {
		c.NextProtos = []string{"http/1.1"} // HTTP/2 forbids all of them
	}
	return c
}
