package clusterfile

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
)

// translation builds a File from another tool's format. Errors name that format's fields.
type translation struct {
	from     *decoder
	file     *File
	problems []string
}

// opaque is a field that skiff recognizes but does not decode. It is true unless it is empty.
type opaque bool

// foreignDecoder reads YAML as kind and k3s do: null is the zero value, and any scalar is a string.
func foreignDecoder(name string) *decoder {
	return &decoder{file: name, lines: map[string]int{}, lenient: true}
}

func translate[T any](d *decoder, root *yaml.Node, convert func(*translation, T)) (*File, error) {
	d.origins = map[string]string{}
	t := &translation{from: foreignDecoder(d.file), file: &File{APIVersion: APIVersion, Kind: Kind, decoder: d}}
	var source T
	if err := t.from.value(root, "", reflect.ValueOf(&source).Elem()); err != nil {
		return nil, err
	}
	convert(t, source)
	const shown = 10
	if n := len(t.problems); n > shown {
		t.problems = append(t.problems[:shown], fmt.Sprintf("and %d more", n-shown))
	}
	if len(t.problems) > 0 {
		return nil, errors.New(strings.Join(t.problems, "; "))
	}
	return t.file, t.file.check()
}

// set records that a field of the File comes from a field of the source.
func (t *translation) set(path, origin string) {
	at := origin
	for at != "" && t.from.lines[at] == 0 {
		at = parent(at)
	}
	t.file.decoder.lines[path], t.file.decoder.origins[path] = t.from.lines[at], origin
}

func (t *translation) reject(origin, format string, args ...any) {
	t.problems = append(t.problems, t.from.at(origin, format, args...).Error())
}

func (t *translation) unsupported(used opaque, origin, advice string) {
	if used {
		t.reject(origin, "not supported (%s)", advice)
	}
}

// original returns the name that a field has in the file.
func (d *decoder) original(path string) string {
	for p := path; p != "" && d.origins != nil; p = parent(p) {
		if origin, ok := d.origins[p]; ok {
			return origin + path[len(p):]
		}
	}
	return path
}

// topLevel returns the scalar text of each top-level field, to detect the format.
func topLevel(root *yaml.Node) map[string]string {
	out := map[string]string{}
	_ = foreignDecoder("").pairs(root, "", func(key, value *yaml.Node) error { // decoding reports errors
		out[key.Value] = resolved(value).Value
		return nil
	})
	return out
}

// parseForeign returns nil and no error unless root is in another tool's format.
func parseForeign(d *decoder, root *yaml.Node) (*File, error) {
	top := topLevel(root)
	_, mirrors := top["mirrors"]
	_, configs := top["configs"]
	switch version := top["apiVersion"]; {
	case strings.HasPrefix(version, "kind."):
		return translate(d, root, (*translation).kindCluster)
	case version == "" && (mirrors || configs):
		return translate(d, root, (*translation).k3sRegistries)
	}
	return nil, nil
}
