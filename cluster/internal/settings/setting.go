// Package settings declares each setting of skiff up, server and agent once. The flag, the
// cluster file field, the SKIFF_* variable, validation, the saved form, restarts, propagation to
// other machines and the reference entry all follow from the declaration.
//
// To add a setting, declare it in one of the declare_*.go files and read it with Of.
package settings

import (
	"maps"
	"slices"
	"strings"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// Command is a set of the commands that accept settings.
type Command uint8

const (
	Up Command = 1 << iota
	Server
	Agent
)

// Process is a set of the processes that read a setting. They restart when it changes.
type Process uint8

const (
	ControlPlane Process = 1 << iota
	Node
)

// Change is when a setting of an existing cluster or node can be changed.
type Change uint8

const (
	// Anytime restarts the processes that read the setting. Pods keep running.
	Anytime Change = iota
	// WhenDown requires skiff down first.
	WhenDown
	// Never fixes the setting when the cluster or node is created.
	Never
)

// Scope is which joining machines inherit a setting.
type Scope uint8

const (
	Machine Scope = iota
	ControlPlanes
	Cluster
)

// Shape is how a value is written.
type Shape uint8

const (
	// Scalar is a single value.
	Scalar Shape = iota
	// Switch is true or false; its flag needs no value.
	Switch
	// List is comma-separated, and its flag can be repeated.
	List
	// Pairs is KEY=VALUE entries that may contain commas: one per flag, one per line of a
	// variable, and a map in the cluster file.
	Pairs
)

// Setting is the part of a declaration that does not depend on the value's type. Values pass
// through it as text, with one string per list item; no strings means the default.
type Setting struct {
	// Flag is the flag without its dashes, and Field the path in the cluster file.
	Flag, Field string
	// Usage and Default are shown in help. Example is a valid value other than the default.
	Usage, Default, Example string
	// Only limits the commands. By default up and server accept a setting, and agent does too if
	// the node process reads it.
	Only Command
	// ReadBy is zero for a setting that is used once and not saved.
	ReadBy Process
	Change Change
	// Advice is the alternative to a change that is rejected.
	Advice string
	Scope  Scope
	// Uniform settings must have the same value on every machine.
	Uniform bool
	// Required settings cannot be reset, so an empty value counts as not given.
	Required bool
	// Additive settings combine the values from the cluster file with those of the flag or variable.
	Additive bool
	// Secret settings can also be read from a file, and are never printed.
	Secret bool

	form
	get func(*config.Config) []string
	set func(*config.Config, []string) error
}

var all []*Setting

// All returns the settings ordered by flag.
func All() []*Setting {
	return slices.SortedFunc(slices.Values(all), func(a, b *Setting) int { return strings.Compare(a.Flag, b.Flag) })
}

// Env returns the name of the setting's environment variable.
func (s *Setting) Env() string {
	return "SKIFF_" + strings.ToUpper(strings.ReplaceAll(s.Flag, "-", "_"))
}

// AcceptedBy reports whether a command has the setting.
func (s *Setting) AcceptedBy(c Command) bool {
	if s.Only != 0 {
		return s.Only&c != 0
	}
	return c != Agent || s.ReadBy&Node != 0
}

// Changed reports whether the setting differs between two configurations.
func (s *Setting) Changed(a, b *config.Config) bool { return !slices.Equal(s.get(a), s.get(b)) }

// Typed is a setting with a value of type T. The zero T is the default.
type Typed[T any] struct {
	*Setting
	kind kind[T]
}

// declare registers a setting that is saved under its flag in Config.Settings.
func declare[T any](s Setting, k kind[T]) Typed[T] {
	s.form = k.form
	s.get = func(c *config.Config) []string { return c.Settings[s.Flag] }
	s.set = func(c *config.Config, text []string) error {
		v, err := k.parse(text)
		if err != nil || s.ReadBy == 0 {
			return err
		}
		next := config.Saved{} // copies of c keep the old map
		maps.Copy(next, c.Settings)
		if next[s.Flag] = k.format(v); len(next[s.Flag]) == 0 {
			delete(next, s.Flag)
		}
		c.Settings = next
		return nil
	}
	all = append(all, &s)
	return Typed[T]{&s, k}
}

// savedIn stores the setting in a field that data format 1 already has for it.
func (t Typed[T]) savedIn(field func(*config.Config) *T) Typed[T] {
	t.get = func(c *config.Config) []string { return t.kind.format(*field(new(*c))) }
	t.set = func(c *config.Config, text []string) error {
		v, err := t.kind.parse(text)
		if err == nil {
			*field(c) = v
			dropEmptySections(c)
		}
		return err
	}
	return t
}

// Of returns the saved value. For a node, pass NodeConfig.AsConfig.
func (t Typed[T]) Of(c *config.Config) (T, error) {
	v, err := t.kind.parse(t.get(c))
	return v, Value{From: "saved setting " + t.Flag}.wrap(err)
}

// In returns the given value, or the zero T if there is none or Given.Apply would reject it.
func (t Typed[T]) In(g Given) T {
	v, _ := t.kind.parse(g[t.Setting].Text)
	return v
}

// Give records v as if its flag had been given, unless v is the default.
func (t Typed[T]) Give(g Given, v T) {
	if text := t.kind.format(v); len(text) > 0 {
		t.GiveText(g, text...)
	}
}

// GiveText records text as if its flag had been given.
func (s *Setting) GiveText(g Given, text ...string) { g[s] = Value{Text: text, From: "--" + s.Flag} }
