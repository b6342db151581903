package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/skiff-k8s/skiff/internal/httpguard"
)

// serveReadOnly opens the read-only port on the address of the secure one.
func (s *Server) serveReadOnly(secure net.Addr) (io.Closer, error) {
	host, _, err := net.SplitHostPort(secure.String())
	if err != nil {
		return nil, fmt.Errorf("listen on the read-only port: %w", err)
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(int(s.cfg.Options.ReadOnlyPort))))
	if err != nil {
		return nil, fmt.Errorf("listen on the read-only port: %w", err)
	}
	s.cfg.Logger.Warn("the read-only port serves pod specs and metrics without authentication", "address", l.Addr())
	srv := &http.Server{Handler: s.readOnlyHandler(), ReadTimeout: 30 * time.Second, WriteTimeout: responseTimeout}
	go func() {
		if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.cfg.Logger.Error("serve the read-only port", "error", err)
		}
	}()
	return srv, nil
}

func (s *Server) readOnlyHandler() http.Handler {
	return httpguard.Handler(s.cfg.Logger, "kubelet server", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		top, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		if !slices.Contains([]string{"healthz", "pods", "stats", "metrics"}, top) {
			http.NotFound(w, r)
		} else if _, ok := s.admit(w, r); ok {
			s.route(w, r)
		}
	}))
}
