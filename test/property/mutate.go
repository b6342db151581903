package property

import (
	"reflect"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/skiff-k8s/skiff/api/openapi"
)

// Pick returns a random element.
func Pick[T any](g *Generator, list []T) T { return list[g.IntN(len(list))] }

// OneIn returns true with probability 1/n.
func (g *Generator) OneIn(n int) bool { return g.IntN(n) == 0 }

// mutate clears a field, copies it from an example or gives it a boundary value. It never writes
// through a pointer, list or map, which may be an example's.
func (g *Generator) mutate(f field, depth int) {
	v := f.value
	if depth > 5 || depth == 0 && !v.IsZero() && g.OneIn(6) {
		v.SetZero()
		return
	}
	if donors := g.donors[donorKey{v.Type(), f.name}]; len(donors) > 0 && g.OneIn(3) {
		v.Set(Pick(g, donors))
		return
	}
	if g.mutateScalar(f) {
		return
	}
	element := func(f field) reflect.Value {
		e := reflect.New(v.Type().Elem()).Elem()
		g.mutate(f.with(e), depth+1)
		return e
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(element(f).Addr())
	case reflect.Struct:
		members := f.members()
		for _, m := range members {
			if g.IntN(len(members)+1) < 2 {
				g.mutate(m, depth+1)
			}
		}
	case reflect.Slice:
		next := element(f)
		if v.Len() > 0 && g.OneIn(3) {
			next = v.Index(g.IntN(v.Len()))
		}
		v.Set(reflect.Append(v.Slice3(0, v.Len(), v.Len()), next))
	case reflect.Map:
		grown := reflect.MakeMap(v.Type())
		for key, value := range v.Seq2() {
			grown.SetMapIndex(key, value)
		}
		grown.SetMapIndex(reflect.ValueOf(g.word(f)).Convert(v.Type().Key()), element(field{path: f.path}))
		v.Set(grown)
	case reflect.String:
		v.SetString(g.word(f))
	case reflect.Bool:
		v.SetBool(g.OneIn(2))
	case reflect.Int, reflect.Int32, reflect.Int64:
		v.SetInt(Pick(g, integers))
	case reflect.Float64:
		v.SetFloat(Pick(g, floats))
	}
}

// mutateScalar handles the types that cannot be changed member by member.
func (g *Generator) mutateScalar(f field) bool {
	switch p := f.value.Addr().Interface().(type) {
	case *resource.Quantity:
		*p = resource.MustParse(Pick(g, quantities))
	case *intstr.IntOrString:
		*p = intstr.FromInt32(int32(Pick(g, integers)))
		if g.OneIn(2) {
			*p = intstr.FromString(Pick(g, intOrStrings))
		}
	case *metav1.Time:
		p.Time = Pick(g, instants)
	case *metav1.MicroTime:
		p.Time = Pick(g, instants)
	case *runtime.RawExtension:
		p.Raw = []byte(Pick(g, documents))
	case *apiextensionsv1.JSON:
		p.Raw = []byte(Pick(g, documents))
	case *apiextensionsv1.JSONSchemaProps:
		*p = g.schema(2)
	case *[]byte:
		*p = []byte(Pick(g, words))
	default:
		return false
	}
	return true
}

func (g *Generator) word(f field) string {
	if f.owner != nil && !g.OneIn(8) {
		if enum := g.enum(openapi.DefinitionName(reflect.Zero(f.owner).Interface()), f.name); len(enum) > 0 {
			return Pick(g, enum)
		}
	}
	if suited := wordsByField[f.name]; len(suited) > 0 && !g.OneIn(4) {
		return Pick(g, suited)
	}
	return Pick(g, words)
}
