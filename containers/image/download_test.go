package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want %q", err, text)
	}
}

// intercept serves inner, except for GET requests whose path contains part. It returns the host.
func intercept(t *testing.T, inner http.Handler, part string, h http.HandlerFunc) string {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, part) {
			h(w, r)
			return
		}
		inner.ServeHTTP(w, r)
	}))
	t.Cleanup(srv.Close)
	return strings.TrimPrefix(srv.URL, "http://")
}

func TestPullLimits(t *testing.T) {
	inner, _ := newRegistry(t)
	manifest := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", string(types.OCIManifestSchema1))
			_, _ = io.WriteString(w, body)
		}
	}
	config := func(size int64) http.HandlerFunc {
		return manifest(fmt.Sprintf(`{"schemaVersion":2,"config":{"digest":%q,"size":%d}}`, digest.FromString(""), size))
	}
	for want, h := range map[string]http.HandlerFunc{
		"manifest: document exceeds":      manifest(strings.Repeat(" ", maxDocument) + "{}"),
		"JSON tokens":                     manifest(`{"layers":[` + strings.Repeat("{},", maxTokens) + "{}]}"),
		"configuration: document exceeds": config(1 << 40),
		"invalid size":                    config(-1),
		"10 redirects":                    func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path, http.StatusFound) },
	} {
		_, err := newStore(t, t.TempDir(), Registries{}).Pull(t.Context(), intercept(t, inner, "/manifests/", h)+"/app:x", Auth{})
		wantError(t, err, want)
	}
}

func TestTricklingPullTimesOut(t *testing.T) {
	inner, _ := newRegistry(t)
	host := intercept(t, inner, "/manifests/", func(w http.ResponseWriter, r *http.Request) {
		for tick := time.Tick(5 * time.Millisecond); r.Context().Err() == nil; <-tick {
			_, _ = io.WriteString(w, " ")
			w.(http.Flusher).Flush()
		}
	})
	_, err := newStore(t, t.TempDir(), Registries{ProgressDeadline: 100 * time.Millisecond}).Pull(t.Context(), host+"/app:x", Auth{})
	wantError(t, err, "pull stalled")
}

func TestDownloads(t *testing.T) {
	inner, origin := newRegistry(t)
	push(t, origin+"/app:x", testImage(t, layer(t, "f", "content")))
	pull := func(t *testing.T, s *Store, host string) {
		t.Helper()
		img, err := s.Pull(t.Context(), host+"/app:x", Auth{})
		if err != nil || img.Size != int64(len("content")) {
			t.Fatalf("%+v, %v", img, err)
		}
	}
	t.Run("an unchanged tag needs no GET", func(t *testing.T) {
		var gets atomic.Int64
		host := intercept(t, inner, "/manifests/", func(w http.ResponseWriter, r *http.Request) {
			gets.Add(1)
			inner.ServeHTTP(w, r)
		})
		s := newStore(t, t.TempDir(), Registries{})
		pull(t, s, host)
		if pull(t, s, host); gets.Load() != 1 {
			t.Errorf("%d GETs of the manifest", gets.Load())
		}
	})
	t.Run("a broken connection is resumed", func(t *testing.T) {
		pull(t, newStore(t, t.TempDir(), Registries{}), intercept(t, inner, "/blobs/", func(w http.ResponseWriter, r *http.Request) {
			blob := httptest.NewRecorder()
			inner.ServeHTTP(blob, httptest.NewRequest(http.MethodGet, r.URL.Path, nil))
			if r.Header.Get("Range") == "bytes=20-" {
				http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(blob.Body.Bytes()))
				return
			}
			w.Header().Set("Content-Length", fmt.Sprint(blob.Body.Len()))
			_, _ = w.Write(blob.Body.Bytes()[:20])
		}))
	})
	t.Run("blobs come from another host", func(t *testing.T) {
		host := intercept(t, inner, "/blobs/", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://"+origin+r.URL.Path, http.StatusTemporaryRedirect)
		})
		pull(t, newStore(t, t.TempDir(), Registries{}), strings.Replace(host, "127.0.0.1", "localhost", 1))
	})
	t.Run("a remote registry cannot lead to loopback", func(t *testing.T) {
		r, err := http.NewRequestWithContext(context.WithValue(t.Context(), progressKey{}, &progress{}), http.MethodGet, "http://"+origin, nil)
		must(t, err)
		_, err = newStore(t, t.TempDir(), Registries{}).fetcher.transport.RoundTrip(r)
		wantError(t, err, "registries.plainHTTP")
		if isPrivateStore(&url.URL{Host: "registry.example"}, r.URL) {
			t.Error("loopback is accepted as its blob store")
		}
	})
}
