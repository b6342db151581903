package clusterfile

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/cluster/internal/settings"
)

// Fields that File has no member for come from the declarations in package settings.

// secretFileSuffix turns the field of a secret setting into the field that names its file.
const secretFileSuffix = "File"

// declaredFields returns the shape of every declared field by its path.
func declaredFields() map[string]settings.Shape {
	out := map[string]settings.Shape{}
	for _, s := range settings.All() {
		out[s.Field] = s.Shape
		if s.Secret {
			out[s.Field+secretFileSuffix] = settings.Scalar
		}
	}
	return out
}

// declaredBelow returns the names of the declared fields and sections directly below path.
func (d *decoder) declaredBelow(path string) (names []string) {
	for field := range d.shapes {
		if rest, ok := strings.CutPrefix(field, join(path, "")); ok {
			names = append(names, strings.FieldsFunc(rest, func(r rune) bool { return r == '.' || r == '[' })[0])
		}
	}
	return names
}

// declaredValue returns a value to decode a declared field or section into.
func (d *decoder) declaredValue(path string) reflect.Value {
	t := reflect.TypeFor[Values]()
	switch shape, isField := d.shapes[path]; {
	case !isField:
		t = reflect.TypeFor[struct{}]()
	case shape == settings.Switch:
		t = reflect.TypeFor[bool]()
	case shape == settings.Pairs:
		t = reflect.TypeFor[map[string]Values]()
	}
	d.declared[path] = reflect.New(t).Elem()
	return d.declared[path]
}

// field returns the value at path, or an invalid Value if the file has none.
func (f *File) field(path string) reflect.Value {
	if v, ok := f.decoder.declared[path]; ok {
		return v
	}
	v := reflect.ValueOf(f)
	for name := range strings.SplitSeq(path, ".") {
		name, first := strings.CutSuffix(name, "[0]")
		if v = member(reflect.Indirect(v), name); first && v.IsValid() {
			if v.Len() == 0 {
				return reflect.Value{}
			}
			v = v.Index(0)
		}
		if !v.IsValid() {
			break
		}
	}
	return v
}

// member returns the member of a struct that has this name in YAML, if there is one.
func member(v reflect.Value, name string) reflect.Value {
	if v.IsValid() && name != "" {
		for i := range v.NumField() {
			if v.Type().Field(i).Tag.Get("yaml") == name {
				return v.Field(i)
			}
		}
	}
	return reflect.Value{}
}

// flagText writes a decoded value as its flag would have it.
func flagText(v reflect.Value) (out []string) {
	if v = reflect.Indirect(v); !v.IsValid() {
		return nil
	}
	switch v := v.Interface().(type) {
	case Taint:
		return []string{(&corev1.Taint{Key: v.Key, Value: v.Value, Effect: corev1.TaintEffect(v.Effect)}).ToString()}
	case Auth:
		return []string{v.Username + ":" + v.Password}
	}
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			out = append(out, flagText(v.Index(i))...)
		}
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, key := range keys {
			for _, item := range flagText(v.MapIndex(key)) {
				out = append(out, key.String()+"="+item)
			}
		}
	default:
		out = []string{fmt.Sprint(v.Interface())}
	}
	return out
}

// inline returns the settings whose values are in the file itself.
func (f *File) inline() settings.Given {
	g := settings.Given{}
	for _, s := range settings.All() {
		v := f.field(s.Field)
		// The registries section replaces all registry settings, including those that it omits.
		if v.IsValid() && (f.Has(s.Field) || !v.IsZero()) || f.Registries != nil && parent(s.Field) == "registries" {
			g[s] = settings.Value{Text: flagText(v), From: f.decoder.place(s.Field), Dir: f.Path(".")}
		}
	}
	return g
}

func (f *File) checkSettings() error {
	g := f.inline()
	for _, s := range settings.All() {
		if err := s.Validate(g[s]); err != nil {
			return oneLine(err)
		}
		if file := s.Field + secretFileSuffix; s.Secret && f.Has(file) {
			if f.Has(s.Field) {
				return f.Errorf(file, "%s is also set; remove one of them", s.Field)
			}
			if f.field(file).Len() != 1 {
				return f.Errorf(file, "want one path")
			}
		}
	}
	return nil
}

// Settings returns the settings in the file, reading the secrets that it keeps in other files.
// A nil File has none.
func (f *File) Settings() (settings.Given, error) {
	if f == nil {
		return nil, nil
	}
	g := f.inline()
	for _, s := range settings.All() {
		if file := s.Field + secretFileSuffix; s.Secret && f.Has(file) {
			var err error
			if g[s], err = s.FromFile(f.Path(flagText(f.field(file))[0]), f.decoder.place(file)); err != nil {
				return nil, err
			}
		}
	}
	return g, nil
}
