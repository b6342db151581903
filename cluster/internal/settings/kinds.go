package settings

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
)

// form describes the text of a value.
type form struct {
	Shape Shape
	// Type is the placeholder shown in help.
	Type string
	// path splits an item that contains a file path into the text before it and the path.
	path func(item string) (prefix, path string)
	// output is set if skiff writes the file instead of reading it.
	output bool
}

// kind converts between text and values of type T. No text is the zero T, and the reverse.
type kind[T any] struct {
	form
	parse  func([]string) (T, error)
	format func(T) []string
}

// checked adds validation of values other than the default.
func (k kind[T]) checked(check func(T) error) kind[T] {
	parse := k.parse
	k.parse = func(text []string) (T, error) {
		v, err := parse(text)
		if err == nil && len(k.format(v)) > 0 {
			err = check(v)
		}
		return v, err
	}
	return k
}

func scalar[T comparable](name string, parse func(string) (T, error), format func(T) string) kind[T] {
	var zero T
	return kind[T]{
		form: form{Type: name},
		parse: func(text []string) (T, error) {
			switch {
			case len(text) > 1:
				return zero, errors.New("want one value, not a list")
			case len(text) == 0 || text[0] == "":
				return zero, nil
			}
			return parse(text[0])
		},
		format: func(v T) []string {
			if v == zero {
				return nil
			}
			return []string{format(v)}
		},
	}
}

func listOf[T any](item kind[T]) kind[[]T] {
	return kind[[]T]{
		form: form{Shape: List, Type: item.Type + ",..."},
		parse: func(text []string) (out []T, _ error) {
			for _, s := range text {
				if s == "" {
					return nil, errors.New("an item is empty")
				}
				v, err := item.parse([]string{s})
				if err != nil {
					return nil, err
				}
				out = append(out, v)
			}
			return out, nil
		},
		format: func(list []T) (out []string) {
			for _, v := range list {
				out = append(out, item.format(v)...)
			}
			return out
		},
	}
}

// mapOf reads KEY=VALUE items. value gets all the values of one key.
func mapOf[T any](shape Shape, name string, parse func([]string) (T, error), format func(T) []string) kind[map[string]T] {
	return kind[map[string]T]{
		form: form{Shape: shape, Type: name},
		parse: func(text []string) (out map[string]T, err error) {
			byKey := map[string][]string{}
			for i, s := range text {
				key, value, ok := strings.Cut(s, "=")
				if !ok || key == "" {
					return nil, fmt.Errorf("item %d is not of the form %s", i+1, name) // the text may be a secret
				}
				byKey[key] = append(byKey[key], value)
			}
			if len(byKey) > 0 {
				out = map[string]T{}
			}
			for _, key := range slices.Sorted(maps.Keys(byKey)) {
				if out[key], err = parse(byKey[key]); err != nil {
					return nil, fmt.Errorf("%s: %w", key, err)
				}
			}
			return out, nil
		},
		format: func(m map[string]T) (out []string) {
			for _, key := range slices.Sorted(maps.Keys(m)) {
				for _, v := range format(m[key]) {
					out = append(out, key+"="+v)
				}
			}
			return out
		},
	}
}

func text(name string) kind[string] {
	return scalar(name, func(s string) (string, error) { return s, nil }, func(s string) string { return s })
}

// choice is one of several words. The first is the default.
func choice[T ~string](words ...string) kind[T] {
	return withDefault(words[0], scalar(strings.Join(words, "|"), func(s string) (T, error) {
		if !slices.Contains(words, s) {
			return "", fmt.Errorf("unknown value %q (supported: %s)", s, strings.Join(words, ", "))
		}
		return T(s), nil
	}, func(v T) string { return string(v) }))
}

// withDefault treats word as no value, so that spelling out the default is not a change.
func withDefault[T any](word string, k kind[T]) kind[T] {
	drop := func(text []string) []string {
		if slices.Equal(text, []string{word}) {
			return nil
		}
		return text
	}
	return kind[T]{k.form, func(text []string) (T, error) { return k.parse(drop(text)) }, func(v T) []string { return drop(k.format(v)) }}
}

// toggle is a switch. Its value is true when it differs from the default.
func toggle(byDefault bool) kind[bool] {
	k := scalar("bool", func(s string) (bool, error) {
		on, err := strconv.ParseBool(s)
		if err != nil {
			return false, fmt.Errorf("want true or false, not %q", s)
		}
		return on != byDefault, nil
	}, func(bool) string { return strconv.FormatBool(!byDefault) })
	k.Shape = Switch
	return k
}

// expect replaces a parser's error with one that says what is valid.
func expect[T any](what string, parse func(string) (T, error)) func(string) (T, error) {
	return func(s string) (T, error) {
		v, err := parse(s)
		if err != nil {
			return v, fmt.Errorf("%q is not %s", s, what)
		}
		return v, nil
	}
}

var (
	port = scalar("port", expect("a port from 1 to 65535", func(s string) (uint16, error) {
		n, err := strconv.ParseUint(s, 10, 16)
		return uint16(n), err
	}), func(p uint16) string { return strconv.Itoa(int(p)) })

	size = scalar("size", expect("a size such as 4Gi", func(s string) (int64, error) {
		q, err := resource.ParseQuantity(s)
		return q.Value(), err
	}), func(n int64) string { return resource.NewQuantity(n, resource.BinarySI).String() })

	duration = scalar("duration", expect("a duration such as 720h", time.ParseDuration), time.Duration.String)
	cidr     = scalar("cidr", expect("a CIDR such as 10.244.0.0/16", netip.ParsePrefix), netip.Prefix.String)

	address = scalar("ip", expect("an IP address", netip.ParseAddr), netip.Addr.String).checked(func(a netip.Addr) error {
		if a.IsUnspecified() || a.IsMulticast() {
			return fmt.Errorf("other machines cannot reach %s; use an address of this host", a)
		}
		return nil
	})

	directory = text("dir").checked(func(dir string) error {
		if !filepath.IsAbs(dir) {
			return fmt.Errorf("%q must be an absolute path", dir)
		}
		return nil
	})
)

// inputFile is the path of a file that skiff reads. Its content counts as part of the value.
func inputFile() kind[string] {
	k := text("file")
	k.path = func(item string) (string, string) { return "", item }
	return k
}

// outputFile is the path of a file that skiff writes, or "-".
func outputFile() kind[string] {
	k := inputFile()
	k.output = true
	return k
}

// extraArgs are flags of a standalone component. The component validates them.
func extraArgs() kind[map[string][]string] {
	k := mapOf(Pairs, "flag=value", func(v []string) ([]string, error) { return v, nil }, slices.Clone)
	k.path = func(item string) (string, string) {
		if name, value, _ := strings.Cut(item, "="); name == "config" || strings.HasSuffix(name, "-file") {
			return name + "=", value
		}
		return item, ""
	}
	return k.checked(func(args map[string][]string) error {
		for name := range args {
			if strings.HasPrefix(name, "-") {
				return fmt.Errorf("write %s without its dashes", name)
			}
		}
		return nil
	})
}
