package serving

import (
	"context"
	"log/slog"
	"testing"
)

func TestLeaderRestartsAfterPanic(t *testing.T) {
	starts := 0
	c, err := Election{Off: true}.Lead(nil, slog.New(slog.DiscardHandler), func(context.Context) error {
		if starts++; starts == 1 {
			panic("first start")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Run(t.Context()); err != nil || starts != 2 {
		t.Errorf("%d starts, error %v", starts, err)
	}
}
