package components

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/spf13/pflag"
	kubeletv1beta1 "k8s.io/kubelet/config/v1beta1"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/kubelet"
)

// kubeletHardening are the kubelet's security flags.
type kubeletHardening struct {
	debugging, seccomp              bool
	noSystemLogs, noProfiling       bool // only a file sets these
	protectKernel, failSwap         bool
	readOnlyPort                    int32
	streamIdle                      time.Duration
	tokenTTL, allowedTTL, deniedTTL time.Duration
}

func (f *kubeletHardening) bind(flags *pflag.FlagSet) {
	flags.BoolVar(&f.debugging, "enable-debugging-handlers", true, "serve exec, attach, port-forward, logs and profiles")
	flags.BoolVar(&f.seccomp, "seccomp-default", false, "use the RuntimeDefault seccomp profile for containers that specify none")
	flags.BoolVar(&f.protectKernel, "protect-kernel-defaults", false, "fail to start if kernel settings differ from those that Kubernetes expects")
	flags.BoolVar(&f.failSwap, "fail-swap-on", false, "fail to start if swap is enabled")
	flags.Int32Var(&f.readOnlyPort, "read-only-port", 0, "port that serves pods, stats and metrics without authentication (0 disables it)")
	flags.DurationVar(&f.streamIdle, "streaming-connection-idle-timeout", 0, "close exec, attach and port-forward connections that are idle for this long (0 leaves it to the runtime)")
	flags.DurationVar(&f.tokenTTL, "authentication-token-webhook-cache-ttl", 2*time.Minute, "how long to cache token reviews")
	flags.DurationVar(&f.allowedTTL, "authorization-webhook-cache-authorized-ttl", 5*time.Minute, "how long to cache access reviews that allow a request")
	flags.DurationVar(&f.deniedTTL, "authorization-webhook-cache-unauthorized-ttl", 30*time.Second, "how long to cache access reviews that deny a request")
}

func (f *kubeletHardening) read(file *kubeletv1beta1.KubeletConfiguration, take func(flag string, set bool, apply func())) {
	boolean := func(flag string, value, into *bool) { take(flag, value != nil, func() { *into = *value }) }
	boolean("enable-debugging-handlers", file.EnableDebuggingHandlers, &f.debugging)
	boolean("seccomp-default", file.SeccompDefault, &f.seccomp)
	boolean("protect-kernel-defaults", &file.ProtectKernelDefaults, &f.protectKernel)
	boolean("fail-swap-on", file.FailSwapOn, &f.failSwap)
	// In a file 0s means the default; kubeadm writes it for every duration.
	duration := func(flag string, value time.Duration, into *time.Duration) {
		take(flag, value != 0, func() { *into = value })
	}
	duration("streaming-connection-idle-timeout", file.StreamingConnectionIdleTimeout.Duration, &f.streamIdle) //lint:ignore SA1019 hardening guides still require it
	duration("authentication-token-webhook-cache-ttl", file.Authentication.Webhook.CacheTTL.Duration, &f.tokenTTL)
	duration("authorization-webhook-cache-authorized-ttl", file.Authorization.Webhook.CacheAuthorizedTTL.Duration, &f.allowedTTL)
	duration("authorization-webhook-cache-unauthorized-ttl", file.Authorization.Webhook.CacheUnauthorizedTTL.Duration, &f.deniedTTL)
	take("read-only-port", file.ReadOnlyPort != 0, func() { f.readOnlyPort = file.ReadOnlyPort })
	f.noSystemLogs, f.noProfiling = !ptr.Deref(file.EnableSystemLogHandler, true), !ptr.Deref(file.EnableProfilingHandler, true)
}

func (f *kubeletHardening) apply(c *kubelet.Config) error {
	if err := validPort("read-only-port", f.readOnlyPort); err != nil {
		return err
	}
	if f.streamIdle < 0 {
		return fmt.Errorf("--streaming-connection-idle-timeout=%s must not be negative", f.streamIdle)
	}
	s := &c.Server
	s.DisableDebuggingHandlers, s.DisableSystemLogHandler = !f.debugging, f.noSystemLogs
	s.ReadOnlyPort, s.StreamIdleTimeout = uint16(f.readOnlyPort), f.streamIdle
	s.TokenCacheTTL, s.AuthorizedCacheTTL, s.UnauthorizedCacheTTL = cmp.Or(f.tokenTTL, -1), cmp.Or(f.allowedTTL, -1), cmp.Or(f.deniedTTL, -1)
	c.SeccompDefault, c.Profiling = f.seccomp, c.Profiling && !f.noProfiling
	return f.checkHost(os.DirFS("/proc"))
}

func validPort(flag string, port int32) error {
	if port < 0 || port > 65535 {
		return fmt.Errorf("--%s=%d is not a valid port", flag, port)
	}
	return nil
}

// kubeletTLS resolves the TLS flags. Hardening guides list versions and suites that are now
// insecure; those stay disabled, with a warning.
func (s *serving) kubeletTLS(log *slog.Logger) (version uint16, suites []uint16, err error) {
	if s.minVersion == "VersionTLS10" || s.minVersion == "VersionTLS11" {
		log.Warn("TLS versions below 1.2 stay disabled", "tls-min-version", s.minVersion)
	} else if version, err = tlsVersion(s.minVersion); err != nil {
		return 0, nil, err
	}
	var secure []string
	for _, name := range s.ciphers {
		if slices.ContainsFunc(tls.InsecureCipherSuites(), func(c *tls.CipherSuite) bool { return c.Name == name }) {
			log.Warn("insecure cipher suite stays disabled", "suite", name)
		} else {
			secure = append(secure, name)
		}
	}
	if len(secure) == 0 && len(s.ciphers) > 0 {
		return 0, nil, errors.New("--tls-cipher-suites lists only insecure suites; add an ECDHE suite with GCM or CHACHA20")
	}
	suites, err = cipherSuites(secure)
	return version, suites, err
}
