package server

import "time"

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
	// StreamIdleTimeout closes an exec, attach or port-forward connection that carries no
	// traffic. Zero leaves that to the container runtime.
	StreamIdleTimeout time.Duration
	// TokenCacheTTL, AuthorizedCacheTTL and UnauthorizedCacheTTL are how long the API server's
	// reviews are cached. A negative value disables the cache.
	TokenCacheTTL, AuthorizedCacheTTL, UnauthorizedCacheTTL time.Duration
}
