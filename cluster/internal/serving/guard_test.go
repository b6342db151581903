package serving

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
)

func TestPublicPrefixOpensNothingElse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := ServeConfig{Public: []string{"/healthz*", "/metrics"}, Profiling: true}
	go func() { _ = httpServer(l, s.guard(s.Paths(), slog.New(slog.DiscardHandler))).Run(t.Context()) }()
	for path, want := range map[string]string{
		"/metrics":                       "skiff_recovered_panics_total",
		"/healthz/../debug/pprof/":       "Unauthorized",
		"/healthz%2f%2e%2e/debug/pprof/": "Unauthorized",
	} {
		resp, err := http.Get("http://" + l.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err != nil || !strings.Contains(string(body), want) {
			t.Errorf("%s: %.80q, %v", path, body, err)
		}
	}
}
