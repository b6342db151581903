package decodelimit

import (
	"reflect"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
)

var (
	quantityType    = reflect.TypeFor[resource.Quantity]()
	intOrStringType = reflect.TypeFor[intstr.IntOrString]()
	timeType        = reflect.TypeFor[metav1.Time]()
	microTimeType   = reflect.TypeFor[metav1.MicroTime]()
	fieldsType      = reflect.TypeFor[metav1.FieldsV1]()
	extensionType   = reflect.TypeFor[runtime.RawExtension]()
	schemaValueType = reflect.TypeFor[apiextensionsv1.JSON]()

	schemaOrBoolType    = reflect.TypeFor[apiextensionsv1.JSONSchemaPropsOrBool]()
	schemaOrArrayType   = reflect.TypeFor[apiextensionsv1.JSONSchemaPropsOrArray]()
	schemaOrStringsType = reflect.TypeFor[apiextensionsv1.JSONSchemaPropsOrStringArray]()
)

// layout lists the fields of a struct.
type layout []field

type field struct {
	name   string           // in JSON; empty for an inlined struct
	number protowire.Number // in protobuf; 0 for a field of an inlined struct
	typ    reflect.Type
}

var layouts sync.Map // reflect.Type to layout

func layoutOf(t reflect.Type) layout {
	if l, ok := layouts.Load(t); ok {
		return l.(layout)
	}
	var l layout
	for i := range t.NumField() {
		sf := t.Field(i)
		f := field{typ: indirect(sf.Type)}
		f.name, _, _ = strings.Cut(sf.Tag.Get("json"), ",")
		if parts := strings.Split(sf.Tag.Get("protobuf"), ","); len(parts) > 1 {
			n, _ := strconv.Atoi(parts[1])
			f.number = protowire.Number(n)
		}
		switch {
		case f.name != "":
		case sf.Anonymous && f.typ.Kind() == reflect.Struct:
			for _, inner := range layoutOf(f.typ) {
				l = append(l, field{name: inner.name, typ: inner.typ})
			}
		default:
			f.name = sf.Name
		}
		l = append(l, f)
	}
	layouts.Store(t, l)
	return l
}

// byName ignores case, as the most lenient JSON decoder does. It returns nil for an unknown field.
func (l layout) byName(name string) reflect.Type {
	for _, f := range l {
		if strings.EqualFold(f.name, name) {
			return f.typ
		}
	}
	return nil
}

func (l layout) byNumber(n protowire.Number) reflect.Type {
	for _, f := range l {
		if f.number == n {
			return f.typ
		}
	}
	return nil
}

func indirect(t reflect.Type) reflect.Type {
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}
