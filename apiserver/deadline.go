package apiserver

import (
	"bufio"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/skiff-k8s/skiff/apiserver/flowcontrol"
)

// responseGrace is how long after its timeout a request may still write, to report the timeout.
const responseGrace = 2 * time.Second

// deadline interrupts a handler that is blocked on its client. Canceling the request's context
// does not do that. Errors from setting deadlines are ignored: the connection is then closed
// already, or the client is in this process.
type deadline struct {
	timeout        time.Duration
	conn           *http.ResponseController
	http1, hasBody bool
	timer          *time.Timer

	mu       sync.Mutex
	finished bool // conn may belong to another request
}

// startDeadline returns a running deadline. It uses a timer because setting a deadline on an
// HTTP/2 stream is a message to the connection's goroutine, which most requests can do without.
func startDeadline(w http.ResponseWriter, req *http.Request, timeout time.Duration) *deadline {
	d := &deadline{timeout: timeout, conn: http.NewResponseController(w), http1: req.ProtoMajor == 1, hasBody: req.ContentLength != 0}
	if d.http1 && d.hasBody {
		// net/http clears this at the end of the body, and also reads the body after the handler.
		_ = d.conn.SetReadDeadline(time.Now().Add(timeout))
	}
	d.timer = time.AfterFunc(timeout, d.expire)
	return d
}

func (d *deadline) expire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.finished {
		return
	}
	if !d.http1 {
		_ = d.conn.SetReadDeadline(time.Now())
	}
	_ = d.conn.SetWriteDeadline(time.Now().Add(responseGrace))
}

func (d *deadline) restart() { d.timer.Reset(d.timeout) }
func (d *deadline) pause()   { d.timer.Stop() }

// lift lets an authorized connection, such as a proxied upload, take as long as it needs.
func (d *deadline) lift() {
	d.pause()
	if d.http1 && d.hasBody {
		_ = d.conn.SetReadDeadline(time.Time{})
	}
}

// finish must be called before the handler returns. Unless the connection was hijacked, it bounds
// the time that net/http spends on the rest of the response.
func (d *deadline) finish(hijacked bool) {
	d.pause()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.http1 && !hijacked && !d.finished {
		_ = d.conn.SetWriteDeadline(time.Now().Add(d.timeout + responseGrace))
	}
	d.finished = true
}

// deadlineKey is the context key of a long-running request's deadline.
type deadlineKey struct{}

// unbound relaxes the deadline of a long-running request once it is authorized. A watch may then
// be idle for any time, but its client must accept each write within the timeout.
func unbound(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if d, ok := req.Context().Value(deadlineKey{}).(*deadline); ok {
			if info, _ := request.RequestInfoFrom(req.Context()); info.Verb == "watch" {
				d.pause()
				if s, err := strconv.ParseInt(req.URL.Query().Get("timeoutSeconds"), 10, 32); err == nil && s > 0 {
					d.timeout = min(d.timeout, time.Duration(s)*time.Second)
				}
				// A client that reads the initial events slowly keeps its watch, but not its seats.
				overdue := time.AfterFunc(d.timeout, func() { flowcontrol.Started(req.Context()) })
				defer overdue.Stop()
				w = &watchWriter{w, d}
			} else {
				d.lift()
			}
		}
		next.ServeHTTP(w, req)
	})
}

// watchWriter runs the deadline during each write.
type watchWriter struct {
	http.ResponseWriter
	deadline *deadline
}

func (w *watchWriter) Write(p []byte) (int, error) {
	w.deadline.restart()
	defer w.deadline.pause()
	return w.ResponseWriter.Write(p)
}

func (w *watchWriter) Flush() {
	w.deadline.restart()
	defer w.deadline.pause()
	_ = http.NewResponseController(w.ResponseWriter).Flush() // the next write reports a failure
}

func (w *watchWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

func (w *watchWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
