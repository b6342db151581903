// Package repair runs the periodic checks that restore kernel state which another program
// removed, such as rules after a firewall reload.
package repair

import (
	"context"
	"log/slog"
	"time"

	"github.com/skiff-k8s/skiff/internal/panics"
)

// Interval is the time between two checks.
const Interval = time.Second

// Next fires at the next check. All checks share the same instants, so that an idle process
// wakes once for all of them.
func Next() <-chan time.Time {
	now := time.Now()
	return time.After(now.Truncate(Interval).Add(Interval).Sub(now))
}

// Check restores one kind of state.
type Check struct {
	// Name says what is restored. It is a metric label.
	Name string
	// Repair reports whether it restored anything. It must be cheap when nothing is missing.
	Repair func() (bool, error)
	// Logger defaults to slog.Default.
	Logger *slog.Logger

	lastError string
}

// Once runs the check. It contains panics, and logs an error only when it differs from the last.
func (c *Check) Once() {
	log := c.Logger
	if log == nil {
		log = slog.Default()
	}
	err := panics.Call(log, c.Name, func() error {
		repaired, err := c.Repair()
		if repaired {
			log.Warn("restoring network state that another program changed", "state", c.Name)
		}
		return err
	})
	if err == nil {
		c.lastError = ""
	} else if err.Error() != c.lastError {
		c.lastError = err.Error()
		log.Error("cannot check or restore network state; retrying", "state", c.Name, "err", err)
	}
}

// Run repeats the check on the calling goroutine until ctx is done.
func (c *Check) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-Next():
			c.Once()
		}
	}
}
