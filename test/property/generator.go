package property

import (
	"context"
	"encoding/json"
	"math"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/skiff-k8s/skiff/api"
	"github.com/skiff-k8s/skiff/api/apitest"
	"github.com/skiff-k8s/skiff/api/builtin"
	"github.com/skiff-k8s/skiff/api/meta"
	"github.com/skiff-k8s/skiff/api/openapi"
	"github.com/skiff-k8s/skiff/internal/panics"
)

// Generator changes valid objects one field at a time and keeps each change that validation accepts.
// The objects it takes and returns have apiVersion and kind set.
type Generator struct {
	*rand.Rand
	round     *Round
	streams   uint64
	resources map[schema.GroupVersionKind]*api.Resource
	examples  []api.Object
	donors    map[donorKey][]reflect.Value
	schemas   map[string]enumSchema
}

type donorKey struct {
	reflect.Type
	name string
}

type enumSchema struct {
	Properties map[string]struct {
		Enum  []string
		Items struct{ Enum []string }
	}
}

// NewGenerator returns the generator for a round's seed.
func NewGenerator(r *Round) *Generator {
	g := &Generator{round: r, resources: map[schema.GroupVersionKind]*api.Resource{}, donors: map[donorKey][]reflect.Value{}, schemas: map[string]enumSchema{}}
	g.NextStream()
	for _, res := range builtin.Resources() {
		g.resources[res.GVK()] = res
	}
	raw, err := openapi.Raw()
	r.Must(err)
	for name, text := range raw {
		var s enumSchema
		r.Must(json.Unmarshal(text, &s))
		g.schemas[name] = s
	}
	g.loadExamples()
	return g
}

// NextStream starts the seed's next random sequence, so that later objects do not depend on how many
// choices were made about objects that concurrent components wrote.
func (g *Generator) NextStream() {
	g.streams++
	g.Rand = rand.New(rand.NewPCG(g.round.Seed, g.streams))
}

func (g *Generator) enum(definition, name string) []string {
	p := g.schemas[definition].Properties[name]
	if len(p.Enum) > 0 {
		return p.Enum
	}
	return p.Items.Enum
}

func (g *Generator) resource(obj api.Object) *api.Resource {
	return g.resources[obj.GetObjectKind().GroupVersionKind()]
}

func clone(obj api.Object) api.Object { return obj.DeepCopyObject().(api.Object) }

// New returns a variation of an example that is valid to create.
func (g *Generator) New(example api.Object) api.Object {
	return g.evolve(example, false, g.createErrors)
}

// Update returns a variation of a stored object that is a valid update through a subresource, or
// through the resource itself if subresource is empty.
func (g *Generator) Update(old api.Object, subresource string) api.Object {
	res := g.resource(old)
	strategy := res.Strategy
	for _, s := range res.Subresources {
		if s.Name == subresource {
			strategy = s.Strategy
		}
	}
	return g.evolve(old, writesStatus(subresource), func(obj api.Object) []string {
		if res.Default != nil {
			res.Default(obj)
		}
		errs := meta.ValidateObjectMetaUpdate(obj, old, res.Namespaced)
		if strategy.PrepareUpdate != nil {
			strategy.PrepareUpdate(context.Background(), obj, old)
		}
		if strategy.ValidateUpdate != nil {
			errs = append(errs, strategy.ValidateUpdate(context.Background(), obj, old)...)
		}
		return apitest.Texts(errs)
	})
}

func writesStatus(subresource string) bool {
	return subresource == "status" || subresource == "approval"
}

func (g *Generator) createErrors(obj api.Object) []string {
	res := g.resource(obj)
	if res.StoragePath == "" {
		return apitest.Create(res, obj)
	}
	obj.SetUID("uid")
	return append(apitest.Create(res, obj), apitest.Texts(meta.ValidateObjectMeta(obj, res.Namespaced, res.NameErrors))...)
}

func (g *Generator) evolve(obj api.Object, status bool, validate func(api.Object) []string) api.Object {
	obj = clone(obj)
	for range Pick(g, []int{4, 12, 12, 36}) {
		next := clone(obj)
		fields, commit := fieldsOf(next, status)
		if len(fields) == 0 {
			break
		}
		// Without a bias, a workload's few own fields would be lost among those of its pod template.
		f := Pick(g, fields)
		for tries := 3; tries > 0 && inTemplate(f); tries-- {
			f = Pick(g, fields)
		}
		g.mutate(f, 0)
		commit()
		if g.accepts(next, validate) {
			obj = next
		}
	}
	return clone(obj)
}

func inTemplate(f field) bool { return strings.Contains(f.path, ".template.") }

// accepts validates an object in the form in which a server would decode it.
func (g *Generator) accepts(obj api.Object, validate func(api.Object) []string) (ok bool) {
	decoded := g.resource(obj).New()
	text, err := json.Marshal(obj)
	if err != nil || json.Unmarshal(text, decoded) != nil {
		return false
	}
	defer func() {
		if value := recover(); value != nil {
			g.round.Step("validate", obj)
			g.round.Must(panics.Record(nil, "validation", value))
		}
	}()
	return len(validate(decoded)) == 0
}

// Extremes returns, for each number of an example outside its pod template, the variations with the
// highest and the lowest value that validation accepts.
func (g *Generator) Extremes(example api.Object) []api.Object {
	var out []api.Object
	fields, _ := fieldsOf(clone(example), false)
	seen := map[string]bool{}
	for i, f := range fields {
		if inTemplate(f) || seen[f.path] || !setNumber(f.value, 0) {
			continue
		}
		seen[f.path] = f.name != "" // each element of a map has its own meaning
		for _, candidates := range [][]int64{highIntegers, lowIntegers} {
			for _, n := range candidates {
				next := clone(example)
				own, commit := fieldsOf(next, false)
				fits := setNumber(own[i].value, n)
				commit()
				if fits && g.accepts(next, g.createErrors) {
					out = append(out, next)
					break
				}
			}
		}
	}
	return out
}

// setNumber stores n in v if v can hold it.
func setNumber(v reflect.Value, n int64) bool {
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	switch p := v.Addr().Interface().(type) {
	case *resource.Quantity:
		*p = resource.MustParse(strconv.FormatInt(n, 10))
		return true
	case *intstr.IntOrString:
		*p = intstr.FromInt32(int32(n))
		return n >= math.MinInt32 && n <= math.MaxInt32
	}
	if !v.CanInt() || v.OverflowInt(n) {
		return false
	}
	v.SetInt(n)
	return true
}
