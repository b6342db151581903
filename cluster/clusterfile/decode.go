package clusterfile

import (
	"bytes"
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/skiff-k8s/skiff/cluster/internal/settings"
)

// maxSize bounds what is read; a file of a cluster has a few kilobytes.
const maxSize = 1 << 20

// decoder fills Go values from YAML nodes, strictly, and remembers on which line each field is.
type decoder struct {
	file  string
	lines map[string]int // by path
	// shapes are the declared fields, and declared the values of those that File has no member for.
	shapes   map[string]settings.Shape
	declared map[string]reflect.Value
	steps    int // entries visited, which aliases multiply
	// lenient is set while decoding another tool's format, and origins maps the paths of the
	// translated File to that format's.
	lenient bool
	origins map[string]string
}

func newDecoder(file string) *decoder {
	return &decoder{file: file, lines: map[string]int{}, shapes: declaredFields(), declared: map[string]reflect.Value{}}
}

// fault is an error of the file: FILE:LINE: PATH: what.
func (d *decoder) fault(path string, line int, format string, args ...any) error {
	if path != "" {
		path = d.original(path) + ": "
	}
	return oneLine(fmt.Errorf("%s:%d: %s%s", d.file, max(line, 1), path, fmt.Sprintf(format, args...)))
}

// at is a fault at a path that was decoded, or else at what it is in.
func (d *decoder) at(path, format string, args ...any) error {
	for p := path; ; p = parent(p) {
		if line, ok := d.lines[p]; ok {
			return d.fault(path, line, format, args...)
		}
		if p == "" {
			return d.fault(path, 1, format, args...)
		}
	}
}

// place is FILE:LINE: PATH.
func (d *decoder) place(path string) string { return strings.TrimSuffix(d.at(path, "").Error(), ": ") }

// oneLine escapes the line breaks that a key or value brought into an error.
func oneLine(err error) error { return errors.New(strings.ReplaceAll(err.Error(), "\n", `\n`)) }

func parent(path string) string { return path[:max(strings.LastIndexAny(path, ".["), 0)] }

var yamlError = regexp.MustCompile(`^(?:yaml: )?line (\d+): (.*)$`)

// parse reads the one document of a file. Empty documents, as after a final ---, do not count.
func (d *decoder) parse(data []byte) (root *yaml.Node, _ error) {
	if len(data) > maxSize {
		return nil, d.fault("", 1, "the file is larger than the limit of %d MiB", maxSize>>20)
	}
	for in := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var doc yaml.Node
		switch err := in.Decode(&doc); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, d.fault("", 1, "the file is empty")
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, d.syntaxError(err, data)
		case len(doc.Content) != 1 || doc.Content[0].ShortTag() == "!!null":
		case root != nil:
			return nil, d.fault("", doc.Line, "a second document; a file holds one cluster")
		default:
			root = doc.Content[0]
		}
	}
}

var tabIndent = regexp.MustCompile(`(?m)^ *\t`)

func (d *decoder) syntaxError(err error, data []byte) error {
	line, text := 1, strings.TrimPrefix(strings.Join(strings.Fields(err.Error()), " "), "yaml: ")
	if m := yamlError.FindStringSubmatch(text); m != nil {
		line, _ = strconv.Atoi(m[1]) // the expression took digits
		text = m[2]
	}
	switch {
	case !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0:
		text += "; save the file as UTF-8"
	case bytes.Contains(data, []byte("```")):
		text += "; remove the Markdown code fence (```)"
	case tabIndent.Match(data):
		text += "; indent with spaces, not tabs"
	case bytes.ContainsRune(data, '\u00a0'):
		text += "; replace the file's non-breaking spaces with ordinary ones"
	}
	return d.fault("", line, "%s", text)
}

// resolved follows an alias.
func resolved(node *yaml.Node) *yaml.Node { return cmp.Or(node.Alias, node) }

// unquoted returns a scalar as if it had no quotes, so that the library infers its type.
func unquoted(node *yaml.Node) *yaml.Node { return &yaml.Node{Kind: node.Kind, Value: node.Value} }

// value decodes node into v, which is settable.
func (d *decoder) value(node *yaml.Node, path string, v reflect.Value) error {
	d.lines[path] = node.Line
	if node.Kind == yaml.AliasNode {
		node = node.Alias
		if node.Kind == yaml.AliasNode || len(d.lines) > 1<<16 {
			return d.fault(path, node.Line, "too many aliases")
		}
	}
	if node.ShortTag() == "!!null" {
		if d.lenient {
			return nil
		}
		return d.fault(path, node.Line, "has no value; set one or remove the field")
	}
	if t, ok := v.Addr().Interface().(*opaque); ok {
		*t = len(node.Content) > 0 || node.Value != ""
		return nil
	}
	if t, ok := v.Addr().Interface().(*Values); ok {
		if d.steps += len(node.Content); d.steps > maxSteps {
			return d.fault(path, node.Line, "too many aliases")
		}
		if err := t.fromNode(node); err != nil {
			return d.fault(path, node.Line, "%s", err)
		}
		return nil
	}
	if t, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		text, err := d.scalar(node, path, "!!str", "a string")
		if err != nil {
			return err
		}
		if err := t.UnmarshalText([]byte(text)); err != nil {
			return d.fault(path, node.Line, "%q: %s", text, err)
		}
		return nil
	}
	switch v.Kind() {
	case reflect.Struct:
		return d.fields(node, path, v)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return d.value(node, path, v.Elem())
	case reflect.Slice:
		return d.list(node, path, v)
	case reflect.Map:
		return d.entries(node, path, v)
	case reflect.String:
		text, err := d.scalar(node, path, "!!str", "a string")
		v.SetString(text)
		return err
	case reflect.Bool:
		if plain := unquoted(node); plain.ShortTag() == "!!null" || plain.Decode(v.Addr().Interface()) != nil {
			return d.fault(path, node.Line, "want true or false, not %s", kind(node))
		}
		return nil
	case reflect.Int, reflect.Uint16:
		return d.number(node, path, v)
	}
	return fmt.Errorf("clusterfile: fields of type %s are not decoded", v.Type())
}

func (d *decoder) scalar(node *yaml.Node, path, tag, want string) (string, error) {
	if node.Kind != yaml.ScalarNode || node.ShortTag() != tag && !d.lenient {
		hint := ""
		if node.Kind == yaml.ScalarNode && tag == "!!str" {
			hint = "; put it in quotes"
		}
		return "", d.fault(path, node.Line, "want %s, not %s%s", want, kind(node), hint)
	}
	return node.Value, nil
}

func (d *decoder) number(node *yaml.Node, path string, v reflect.Value) error {
	// Leading zeros are decimal, as in YAML 1.2. The library would read them as octal.
	n, err := strconv.ParseInt(node.Value, 10, 64)
	if plain := unquoted(node); err != nil && (plain.ShortTag() != "!!int" || plain.Decode(&n) != nil) {
		return d.fault(path, node.Line, "want a whole number, not %s", kind(node))
	}
	if v.Kind() == reflect.Uint16 {
		if n < 1 || n > 65535 {
			return d.fault(path, node.Line, "%d is not a port from 1 to 65535", n)
		}
		v.SetUint(uint64(n))
		return nil
	}
	v.SetInt(n)
	return nil
}

func kind(node *yaml.Node) string {
	switch node.Kind {
	case yaml.MappingNode:
		return "a map"
	case yaml.SequenceNode:
		return "a list"
	}
	switch node.ShortTag() {
	case "!!str":
		return fmt.Sprintf("the string %q", node.Value)
	case "!!int", "!!float":
		return "the number " + node.Value
	case "!!bool":
		return node.Value
	}
	return node.Value
}

func (d *decoder) list(node *yaml.Node, path string, v reflect.Value) error {
	if node.Kind != yaml.SequenceNode {
		return d.fault(path, node.Line, "want a list, not %s", kind(node))
	}
	out := reflect.MakeSlice(v.Type(), len(node.Content), len(node.Content))
	for i, item := range node.Content {
		if err := d.value(item, fmt.Sprintf("%s[%d]", path, i), out.Index(i)); err != nil {
			return err
		}
	}
	v.Set(out)
	return nil
}

// maxSteps limits the work that aliases and merge keys can cause.
const maxSteps = 1 << 16

// pairs calls f for each key of a map, which must be a string that comes once. A merge key (<<)
// adds the keys that the map does not have itself.
func (d *decoder) pairs(node *yaml.Node, path string, f func(key, value *yaml.Node) error) error {
	done := map[string]bool{}
	for todo := []*yaml.Node{node}; len(todo) > 0; {
		node, todo = resolved(todo[len(todo)-1]), todo[:len(todo)-1]
		if node.Kind != yaml.MappingNode {
			return d.fault(path, node.Line, "want a map, not %s", kind(node))
		}
		if d.steps += len(node.Content)/2 + len(todo); d.steps > maxSteps {
			return d.fault(path, node.Line, "too many aliases")
		}
		seen := map[string]int{}
		for i := 0; i+1 < len(node.Content); i += 2 {
			key, value := resolved(node.Content[i]), node.Content[i+1]
			if line, ok := seen[key.Value]; ok {
				return d.fault(join(path, key.Value), key.Line, "is already set on line %d", line)
			}
			seen[key.Value] = key.Line
			switch merge := key.ShortTag() == "!!merge"; {
			case merge && value.Kind == yaml.SequenceNode:
				for _, m := range slices.Backward(value.Content) {
					todo = append(todo, m)
				}
			case merge:
				todo = append(todo, value)
			case key.Kind != yaml.ScalarNode || key.ShortTag() != "!!str":
				return d.fault(path, key.Line, "want a string as key, not %s", kind(key))
			case !done[key.Value]:
				done[key.Value] = true
				if err := f(key, value); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

func (d *decoder) entries(node *yaml.Node, path string, v reflect.Value) error {
	out := reflect.MakeMap(v.Type())
	err := d.pairs(node, path, func(key, value *yaml.Node) error {
		e := reflect.New(v.Type().Elem()).Elem()
		if err := d.value(value, join(path, key.Value), e); err != nil {
			return err
		}
		out.SetMapIndex(reflect.ValueOf(key.Value), e)
		return nil
	})
	v.Set(out)
	return err
}

func (d *decoder) fields(node *yaml.Node, path string, v reflect.Value) error {
	names := d.declaredBelow(path)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Tag.Get("yaml"); name != "" {
			names = append(names, name)
		}
	}
	return d.pairs(node, path, func(key, value *yaml.Node) error {
		at := join(path, key.Value)
		if !slices.Contains(names, key.Value) {
			slices.Sort(names)
			return d.fault(at, key.Line, "unknown field %+q (supported: %s)", key.Value, strings.Join(slices.Compact(names), ", "))
		}
		into := member(v, key.Value)
		if !into.IsValid() {
			into = d.declaredValue(at)
		}
		return d.value(value, at, into)
	})
}

// Values are one scalar or a list of them, as text: what a flag is given.
type Values []string

var errValues = errors.New("want a value or a list of values")

func (v *Values) fromNode(node *yaml.Node) error {
	items := []*yaml.Node{node}
	if node.Kind == yaml.SequenceNode {
		items = node.Content
	}
	*v = Values{}
	for _, n := range items {
		if n = resolved(n); n.Kind != yaml.ScalarNode || n.ShortTag() == "!!null" {
			return errValues
		}
		*v = append(*v, n.Value)
	}
	return nil
}
