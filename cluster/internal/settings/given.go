package settings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// Value is a setting as a user gave it.
type Value struct {
	Text []string
	// From names the source in errors: a flag, a variable, or a file with line and field.
	From string
	// Dir is the base of relative paths; empty means the working directory.
	Dir string
}

func (v Value) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", v.From, err)
}

// Given holds the settings of one command. Settings that it omits keep their saved values.
type Given map[*Setting]Value

// Over returns the settings of g and, where g has none, those of a cluster file.
func (g Given) Over(file Given) (Given, error) {
	out := Given{}
	maps.Copy(out, file)
	for _, s := range All() {
		v, ok := g[s]
		if !ok {
			continue
		}
		under, both := file[s]
		if both && s.Change == Never && !slices.Equal(v.Text, under.Text) {
			return nil, fmt.Errorf("%s: %s sets another value; remove one of them", under.From, v.From)
		}
		if s.Additive && len(v.Text) > 0 {
			v.Text = slices.Concat(under.Text, v.Text)
		}
		out[s] = v
	}
	return out, nil
}

// Validate checks a value on its own. Values that name files are checked when they are applied.
func (s *Setting) Validate(v Value) error {
	if s.path != nil {
		return nil
	}
	return v.wrap(s.set(&config.Config{}, v.Text))
}

// State is how far a cluster or node exists.
type State uint8

const (
	// New has no saved configuration yet.
	New State = iota
	// Down has a saved configuration, but no processes or pods.
	Down
	// InUse has running processes, or pods that outlived them.
	InUse
)

// Apply sets the given values in c. If one is rejected, c is unchanged.
func (g Given) Apply(c *config.Config, state State) error {
	next := *c
	for _, s := range All() {
		if v, ok := g[s]; ok {
			if err := s.apply(&next, v, state); err != nil {
				return v.wrap(err)
			}
		}
	}
	*c = next
	return nil
}

func (s *Setting) apply(c *config.Config, v Value, state State) error {
	text, err := s.absolutePaths(v)
	if err != nil {
		return err
	}
	next := *c
	if err := s.set(&next, text); err != nil {
		return err
	}
	switch joined := strings.Join(text, ""); {
	case !s.Changed(c, &next):
	case (s.Required || s.Change == Never) && len(s.get(&next)) == 0 && (joined == "" || joined == "0"): // not given
	case s.Change == Never && state != New:
		return fmt.Errorf("cannot be changed from %s to %s after creation; remove the setting, or %s", s.show(c), s.show(&next), s.Advice)
	case s.Change == WhenDown && state == InUse:
		return fmt.Errorf("cannot be changed from %s to %s while pods may be running; run skiff down first", s.show(c), s.show(&next))
	default:
		*c = next
	}
	return nil
}

func (s *Setting) show(c *config.Config) string {
	return cmp.Or(strings.Join(s.get(c), ","), s.Default, "none")
}

// Blame rewrites an error that starts with a setting's flag to name the variable or file that
// the value came from.
func (g Given) Blame(err error) error {
	if err == nil {
		return nil
	}
	for s, v := range g {
		rest, ok := strings.CutPrefix(err.Error(), "--"+s.Flag)
		if ok && v.From != "--"+s.Flag && strings.IndexAny(rest, "=: ") == 0 {
			return fmt.Errorf("%s: %s", v.From, strings.TrimSpace(rest[1:]))
		}
	}
	return err
}

// GivePodNetwork records the fields of a change that are set.
func (g Given) GivePodNetwork(to config.PodNetworkChange) {
	for s, text := range map[*Setting]*string{PodNetwork.Setting: to.Mode, CNIConfDir.Setting: to.CNIConfDir, ProxyMode.Setting: to.ProxyMode} {
		if text != nil {
			s.GiveText(g, *text)
		}
	}
	if to.VXLANPort != nil {
		VXLANPort.GiveText(g, strconv.Itoa(int(*to.VXLANPort)))
	}
	if to.Policy != nil {
		NetworkPolicy.GiveText(g, strconv.FormatBool(*to.Policy))
	}
	CNIBinDirs.GiveList(g, to.CNIBinDirs)
}

// GiveList records a list unless it is nil. An empty list resets the setting.
func (s *Setting) GiveList(g Given, list []string) {
	if list != nil {
		s.GiveText(g, list...)
	}
}
