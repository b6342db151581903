package panics

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestCallLogsAndCounts(t *testing.T) {
	var logged, metrics bytes.Buffer
	before, _ := Recovered()
	err := Call(slog.New(slog.NewTextHandler(&logged, nil)), "worker", func() error { panic("boom") })
	if !Is(err) || err.Error() != "panic in worker: boom" {
		t.Errorf("got %v", err)
	}
	if after, latest := Recovered(); after != before+1 || latest != err {
		t.Errorf("count went from %d to %d, latest %v", before, after, latest)
	}
	if !strings.Contains(logged.String(), "TestCallLogsAndCounts") {
		t.Errorf("the log has no stack: %s", &logged)
	}
	if err := WriteMetrics(&metrics); err != nil || !strings.Contains(metrics.String(), `skiff_recovered_panics_total{component="worker"} `) {
		t.Errorf("metrics: %v\n%s", err, &metrics)
	}
}

func TestRestartBacksOffUntilAnOrdinaryResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, fatal := time.Now(), errors.New("fatal")
		var at []time.Duration
		var previous context.Context
		err := Restart(t.Context(), slog.New(slog.DiscardHandler), "loop", func(ctx context.Context) error {
			if previous != nil && previous.Err() == nil {
				t.Error("the previous attempt was not canceled")
			}
			previous, at = ctx, append(at, time.Since(start))
			switch len(at) {
			case 1:
				panic("boom")
			case 2:
				return fmt.Errorf("handler: %w", &Error{})
			}
			return fatal
		})
		if want := []time.Duration{0, firstBackoff, 3 * firstBackoff}; err != fatal || !slices.Equal(at, want) {
			t.Errorf("got %v after attempts at %v, want them at %v", err, at, want)
		}
	})
}
