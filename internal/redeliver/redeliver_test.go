package redeliver

import (
	"log/slog"
	"slices"
	"testing"
	"time"
)

func TestLaterChangeSupersedesRetry(t *testing.T) {
	var applied [][2]int
	var delays []time.Duration
	var retry func()
	h := Handler[int]{
		Apply: func(old, obj *int) {
			if *obj == 2 {
				panic("version 2")
			}
			applied = append(applied, [2]int{*old, *obj})
		},
		Key:      func(*int) string { return "object" },
		Panicked: func(d time.Duration, f func()) { delays, retry = append(delays, d), f },
		Logger:   slog.New(slog.DiscardHandler),
	}
	h.Deliver(new(1), new(2))
	retry()
	h.Deliver(new(2), new(3))
	retry()
	if !slices.Equal(applied, [][2]int{{1, 3}}) || !slices.Equal(delays, []time.Duration{firstBackoff, 2 * firstBackoff}) {
		t.Errorf("applied %v after retries at %v", applied, delays)
	}
}
