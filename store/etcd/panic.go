package etcd

import (
	"fmt"
	"net/http"
	"runtime/debug"

	"github.com/skiff-k8s/skiff/store"
)

// failOnPanic is deferred wherever etcd's code runs on a caller's goroutine. Callers recover their
// own panics, but one in etcd can leave locks held and state inconsistent, so it fails the member.
func (s *Server) failOnPanic(err *error) {
	if value := recover(); value != nil {
		s.panicked(value)
		*err = store.ErrClosed
	}
}

func (s *Server) panicked(value any) {
	select {
	case <-s.ended:
		// Peers are served until etcd has stopped, so a request can find the database closed.
		s.cfg.Logger.Debug("a request failed while etcd was stopping", "panic", value)
		return
	default:
	}
	s.cfg.Logger.Error("etcd panicked", "panic", value, "stack", string(debug.Stack()))
	s.fail(fmt.Errorf("etcd panicked: %v", value))
}

// guardHandler does the same for requests from other members, whose panics net/http recovers.
func (s *Server) guardHandler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if value := recover(); value != nil {
				if value != http.ErrAbortHandler {
					s.panicked(value)
				}
				panic(http.ErrAbortHandler)
			}
		}()
		next.ServeHTTP(w, r)
	})
}
