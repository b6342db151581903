package settings

import (
	"fmt"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// Args is a setting that holds the extra arguments of a built-in component.
type Args = Typed[map[string][]string]

// ApplyArgs passes the saved arguments, if there are any, to the function that knows their flags.
func ApplyArgs[C any](s Args, c *config.Config, apply func(*C, map[string][]string) error, to *C) error {
	args, err := s.Of(c)
	if err != nil || len(args) == 0 {
		return err
	}
	if apply == nil {
		return fmt.Errorf("--%s: this program cannot apply it; use cluster.ComponentArgs", s.Flag)
	}
	if err := apply(to, args); err != nil {
		return fmt.Errorf("--%s: %w", s.Flag, err)
	}
	return nil
}
