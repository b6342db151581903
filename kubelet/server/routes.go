package server

import (
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	// responseTimeout bounds a request that is not a stream.
	responseTimeout = 2 * time.Minute
	// longResponseTimeout bounds commands, profiles, file downloads and each write of a log.
	longResponseTimeout = 4 * time.Hour
)

// policy is how the endpoints below one top-level path may be used.
type policy struct {
	// methods decide the verb that is authorized, so an endpoint must not serve others.
	methods   []string
	debugging bool
	timeout   time.Duration // zero for streams
}

func policyOf(top string) policy {
	read := []string{http.MethodGet, http.MethodHead}
	switch top {
	case "exec", "attach", "portForward":
		return policy{[]string{http.MethodGet, http.MethodPost}, true, 0}
	case "run":
		return policy{[]string{http.MethodPost}, true, longResponseTimeout}
	case "containerLogs":
		return policy{read, true, 0}
	case "logs", "debug":
		return policy{read, true, longResponseTimeout}
	case "runningpods":
		return policy{read, true, responseTimeout}
	}
	return policy{read, false, responseTimeout}
}

// admit answers the request itself if the endpoint is disabled or does not serve its method.
func (s *Server) admit(w http.ResponseWriter, r *http.Request) (policy, bool) {
	top, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	p := policyOf(top)
	switch {
	case p.debugging && s.cfg.Options.DisableDebuggingHandlers:
		http.Error(w, "Debug endpoints are disabled.", http.StatusMethodNotAllowed)
	case top == "logs" && s.cfg.Options.DisableSystemLogHandler:
		http.Error(w, "logs endpoint is disabled.", http.StatusMethodNotAllowed)
	case !slices.Contains(p.methods, r.Method):
		w.Header().Set("Allow", strings.Join(p.methods, ", "))
		http.Error(w, "405: Method Not Allowed", http.StatusMethodNotAllowed)
	default:
		return p, true
	}
	return p, false
}
