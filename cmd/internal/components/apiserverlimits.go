package components

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/skiff-k8s/skiff/cluster"
)

// apiServerLimits are kube-apiserver's flags that bound requests, tokens and tolerations.
type apiServerLimits struct {
	requestTimeout, maxToken      time.Duration
	minWatchSeconds, streams      int32
	notReady, unreachable         int64
	extendTokens, rejectRedirects bool
}

const maxStreamsFlag = "http2-max-streams-per-connection"

var apiServerLimitNames = []string{"request-timeout", "min-request-timeout", maxStreamsFlag,
	"service-account-max-token-expiration", "service-account-extend-token-expiration", "aggregator-reject-forwarding-redirect",
	"default-not-ready-toleration-seconds", "default-unreachable-toleration-seconds"}

func (f *apiServerLimits) bind(flags *pflag.FlagSet) {
	flags.DurationVar(&f.requestTimeout, "request-timeout", time.Minute, "timeout for requests other than watches and streams, and for each write to a watch")
	flags.Int32Var(&f.minWatchSeconds, "min-request-timeout", 1800, "minimum lifetime in seconds of a watch that sets no timeout")
	flags.Int32Var(&f.streams, maxStreamsFlag, 250, "maximum concurrent requests on one HTTP/2 connection")
	flags.DurationVar(&f.maxToken, "service-account-max-token-expiration", 0, "maximum lifetime of a requested ServiceAccount token (default no limit)")
	flags.BoolVar(&f.extendTokens, "service-account-extend-token-expiration", true, "keep the tokens that are mounted into pods valid for a year, even above --service-account-max-token-expiration")
	flags.BoolVar(&f.rejectRedirects, "aggregator-reject-forwarding-redirect", true, "reject redirects from extension API servers")
	flags.Int64Var(&f.notReady, "default-not-ready-toleration-seconds", 300, "seconds that a pod tolerates a node that is not ready, unless the pod specifies it")
	flags.Int64Var(&f.unreachable, "default-unreachable-toleration-seconds", 300, "seconds that a pod tolerates an unreachable node, unless the pod specifies it")
}

func (f *apiServerLimits) set(c *cluster.APIServerConfig) error {
	switch {
	case f.requestTimeout < 0:
		return fmt.Errorf("--request-timeout=%s: must not be negative", f.requestTimeout)
	case f.minWatchSeconds < 0:
		return fmt.Errorf("--min-request-timeout=%d: must not be negative", f.minWatchSeconds)
	case f.streams < 0:
		return fmt.Errorf("--%s=%d: must not be negative", maxStreamsFlag, f.streams)
	case f.maxToken != 0 && f.maxToken < 10*time.Minute:
		return fmt.Errorf("--service-account-max-token-expiration=%s: must be at least 10m, or 0 for no limit", f.maxToken)
	}
	c.RequestTimeout, c.MinWatchTimeout, c.MaxStreams = f.requestTimeout, time.Duration(f.minWatchSeconds)*time.Second, int(f.streams)
	c.MaxTokenExpiration, c.NoTokenExtension = f.maxToken, !f.extendTokens
	c.NotReadySeconds, c.UnreachableSeconds = &f.notReady, &f.unreachable
	c.ForwardRedirects = !f.rejectRedirects
	return nil
}
