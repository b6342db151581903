package property

import (
	"reflect"
	"slices"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/skiff-k8s/skiff/api"
)

// field is a settable place in an object. Elements of lists and maps have their parent's name and path.
type field struct {
	value      reflect.Value
	name, path string
	owner      reflect.Type // the struct that declares it
}

func (f field) with(v reflect.Value) field {
	f.value = v
	return f
}

// members returns the fields of a struct that a client can choose.
func (f field) members() []field {
	var out []field
	t := f.value.Type()
	for i := range t.NumField() {
		member := t.Field(i)
		name, _, _ := strings.Cut(member.Tag.Get("json"), ",")
		if !member.IsExported() || member.Name == "TypeMeta" ||
			f.path == ".metadata" && !slices.Contains([]string{"name", "labels", "annotations", "finalizers", "ownerReferences"}, name) {
			continue
		}
		out = append(out, field{f.value.Field(i), name, f.path + "." + name, t})
	}
	return out
}

// scalarStructs are structs that the API treats as single values.
var scalarStructs = []reflect.Type{
	reflect.TypeFor[resource.Quantity](), reflect.TypeFor[intstr.IntOrString](), reflect.TypeFor[metav1.Time](), reflect.TypeFor[metav1.MicroTime](),
	reflect.TypeFor[runtime.RawExtension](), reflect.TypeFor[apiextensionsv1.JSON](), reflect.TypeFor[metav1.FieldsV1](),
}

// fieldsOf lists, in a stable order, the fields in obj's status or those outside it. Map elements are
// copies, which commit stores back.
func fieldsOf(obj api.Object, status bool) (fields []field, commit func()) {
	var stores []func()
	var visit func(field)
	add := func(f field) {
		fields = append(fields, f)
		visit(f)
	}
	visit = func(f field) {
		switch v := f.value; v.Kind() {
		case reflect.Pointer:
			if !v.IsNil() {
				visit(f.with(v.Elem()))
			}
		case reflect.Struct:
			if slices.Contains(scalarStructs, v.Type()) {
				return
			}
			for _, m := range f.members() {
				switch {
				case f.path == "" && (m.name == "status") != status:
				case f.path == "" && m.value.Kind() == reflect.Struct && !slices.Contains(scalarStructs, m.value.Type()):
					visit(m)
				default:
					add(m)
				}
			}
		case reflect.Slice:
			if v.Type().Elem().Kind() != reflect.Uint8 {
				for i := range v.Len() {
					add(f.with(v.Index(i)))
				}
			}
		case reflect.Map:
			original := reflect.ValueOf(v.Interface()) // the field may get another map before commit
			keys := v.MapKeys()
			slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
			for _, key := range keys {
				element := reflect.New(v.Type().Elem()).Elem()
				element.Set(v.MapIndex(key))
				add(field{value: element, path: f.path})
				stores = append(stores, func() { original.SetMapIndex(key, element) })
			}
		}
	}
	visit(field{value: reflect.ValueOf(obj)})
	return fields, func() {
		for _, store := range stores {
			store()
		}
	}
}
