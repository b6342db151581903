package server

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAuthorizesWhatItRoutes(t *testing.T) {
	f := setup(t)
	for _, prefix := range []string{"/stats/../", "/stats/%2e%2e/", "/stats%2f..%2f", "/stats/summary/.././../", "//stats//../"} {
		for _, target := range []string{"pods", "containerLogs/ns/p/c", "run/ns/p/c?cmd=id", "debug/pprof/cmdline"} {
			if code, body := f.do(t, nil, "good-stats", "GET", prefix+target); code != http.StatusForbidden {
				t.Errorf("%s: %d %.80s", prefix+target, code, body)
			}
		}
	}
	for path, method := range map[string]string{"/run/ns/p/c?cmd=id": "GET", "/pods": "DELETE", "/exec/ns/p/c": "PATCH", "/containerLogs/ns/p/c": "POST"} {
		if code, body := f.do(t, nil, "good-admin", method, path); code != http.StatusMethodNotAllowed {
			t.Errorf("%s %s: %d %.80s", method, path, code, body)
		}
	}
}

func TestDebuggingHandlersDisabled(t *testing.T) {
	f := setup(t, func(c *Config) { c.Options = Options{DisableDebuggingHandlers: true, AuthorizedCacheTTL: -1} })
	paths := []string{"/run/ns/p/c", "/exec/ns/p/c", "/attach/ns/p/c", "/portForward/ns/p", "/containerLogs/ns/p/c", "/runningpods/", "/logs/", "/debug/pprof/"}
	for _, path := range paths {
		if code, body := f.do(t, nil, "good-admin", "GET", path); code != http.StatusMethodNotAllowed || body != "Debug endpoints are disabled.\n" {
			t.Errorf("%s: %d %.80s", path, code, body)
		}
	}
	if code, _ := f.do(t, nil, "good-admin", "GET", "/pods"); code != http.StatusOK || f.review != len(paths)+1 {
		t.Errorf("/pods: %d, after %d access reviews without a cache", code, f.review)
	}
}

func TestTLSOptions(t *testing.T) {
	aes128, aes256 := []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}, []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384}
	for _, tc := range []struct {
		server   Options
		client   []uint16
		accepted bool
	}{
		{Options{}, aes128, true},
		{Options{TLSMinVersion: tls.VersionTLS13}, aes128, false},
		{Options{TLSCipherSuites: aes256}, aes128, false},
		{Options{TLSCipherSuites: aes256}, aes256, true},
	} {
		f := setup(t, func(c *Config) { c.Options = tc.server })
		transport := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: f.ca, MaxVersion: tls.VersionTLS12, CipherSuites: tc.client}}
		resp, err := (&http.Client{Transport: transport}).Get(f.url)
		if err == nil {
			_ = resp.Body.Close()
		}
		if (err == nil) != tc.accepted {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}

func TestPanicIsCounted(t *testing.T) {
	f := setup(t, func(c *Config) { c.Healthy = func() error { panic("test") } })
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: f.ca, Certificates: []tls.Certificate{f.issue("root", "system:masters")}}}
	if resp, err := (&http.Client{Transport: transport}).Get(f.url + "/healthz"); err == nil {
		_ = resp.Body.Close()
		t.Errorf("a handler that panicked answered %s", resp.Status)
	}
	if _, body := f.do(t, nil, "good-admin", "GET", "/metrics"); !strings.Contains(body, `skiff_recovered_panics_total{component="kubelet server"}`) {
		t.Errorf("metrics: %s", body)
	}
}

func TestReadOnlyPort(t *testing.T) {
	h := (&Server{cfg: Config{Pods: podList{}, Profiling: true}}).readOnlyHandler()
	for path, want := range map[string]int{"/pods": 200, "/metrics": 200, "/debug/pprof/": 404, "/containerLogs/ns": 404, "/pods/../debug/pprof/": 307} {
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, httptest.NewRequest("GET", path, nil)); w.Code != want {
			t.Errorf("%s: %d, want %d", path, w.Code, want)
		}
	}
}
