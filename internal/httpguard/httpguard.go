// Package httpguard is the outermost handler of the kubelet's, the runtime's and the
// components' HTTP servers.
package httpguard

import (
	"log/slog"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/skiff-k8s/skiff/internal/panics"
)

// Handler passes on only requests whose path has one interpretation, so that authorization and
// routing agree. Others are redirected to the clean path. A panic is counted under component and
// aborts the response, which the client then cannot mistake for a complete one.
func Handler(log *slog.Logger, component string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if value := recover(); value != nil {
				if value != http.ErrAbortHandler {
					_ = panics.Record(log, component, value)
				}
				panic(http.ErrAbortHandler)
			}
		}()
		clean := path.Clean("/" + r.URL.Path)
		if clean != "/" && strings.HasSuffix(r.URL.Path, "/") {
			clean += "/"
		}
		if clean != r.URL.Path {
			w.Header().Set("Location", (&url.URL{Path: clean, RawQuery: r.URL.RawQuery}).String())
			w.WriteHeader(http.StatusTemporaryRedirect)
			return
		}
		if r.URL.RawPath != "" { // http.ServeMux would route by it
			r = r.Clone(r.Context())
			r.URL.RawPath = ""
		}
		next.ServeHTTP(w, r)
	})
}
