// Package panics keeps a panic in one unit of work from stopping the process, which it shares
// with etcd, the API server or every pod's supervision. A recovered panic is logged with its
// stack, counted, and returned as an error so that the caller can retry.
//
// Code under Call must release its locks with defer. Where a panic can leave shared state
// inconsistent, use Restart and build that state again. The store must not use this package: a
// failure there stops the process.
package panics

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"
)

// Error is a recovered panic.
type Error struct {
	Component string
	Value     string
	Stack     string
}

func (e *Error) Error() string { return fmt.Sprintf("panic in %s: %s", e.Component, e.Value) }

// Is reports whether err wraps a recovered panic.
func Is(err error) bool {
	_, ok := errors.AsType[*Error](err)
	return ok
}

var (
	mu     sync.Mutex
	counts = map[string]uint64{}
	last   *Error
)

// Record logs and counts a value that recover returned. Call it from the deferred function, so
// that the stack shows the cause. component is a metric label and must not come from user input.
// A nil log means slog.Default.
func Record(log *slog.Logger, component string, value any) *Error {
	e := &Error{Component: component, Value: fmt.Sprint(value), Stack: string(debug.Stack())}
	mu.Lock()
	counts[component]++
	last = e
	mu.Unlock()
	if log == nil {
		log = slog.Default()
	}
	log.Error("recovered from a panic", "in", component, "panic", e.Value, "stack", e.Stack)
	return e
}

// Call returns the result of f, or an *Error if f panics.
func Call(log *slog.Logger, component string, f func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = Record(log, component, value)
		}
	}()
	return f()
}

const (
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 30 * time.Second
)

// Restart calls run, and calls it again with backoff whenever it panics or returns a recovered
// panic. Each call gets a context that is canceled when the call returns, and should build its
// state from scratch. Restart returns any other result of run, or nil once ctx is done.
func Restart(ctx context.Context, log *slog.Logger, component string, run func(context.Context) error) error {
	backoff := firstBackoff
	for {
		started := time.Now()
		attempt, cancel := context.WithCancel(ctx)
		err := Call(log, component, func() error { return run(attempt) })
		cancel()
		if !Is(err) {
			return err
		}
		if time.Since(started) > 2*maxBackoff {
			backoff = firstBackoff
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(backoff):
		}
		backoff = min(2*backoff, maxBackoff)
	}
}

// Recovered returns how many panics this process has recovered, and the latest one.
func Recovered() (total uint64, latest *Error) {
	mu.Lock()
	defer mu.Unlock()
	for _, n := range counts {
		total += n
	}
	return total, last
}

// WriteMetrics writes the counts in the Prometheus text format.
func WriteMetrics(w io.Writer) error {
	const name = "skiff_recovered_panics_total"
	var b strings.Builder
	b.WriteString("# HELP " + name + " Panics that were recovered, by component.\n# TYPE " + name + " counter\n")
	mu.Lock()
	for _, component := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&b, "%s{component=%q} %d\n", name, component, counts[component])
	}
	mu.Unlock()
	_, err := io.WriteString(w, b.String())
	return err
}
