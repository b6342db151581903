package compat

import (
	"fmt"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

const module = "github.com/skiff-k8s/skiff/"

// describer writes an API as one line per fact that a caller can depend on. A compatible change only
// adds lines.
type describer struct {
	// released holds the name that a type had in the release, wherever it is declared now.
	released map[*types.TypeName]string
	lines    []string
}

// describe returns the facts about packages, naming types as the facts in baseline do.
func describe(packages []*types.Package, baseline []string) []string {
	d := describer{released: map[*types.TypeName]string{}}
	var exported []types.Object
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			obj := p.Scope().Lookup(name)
			if !obj.Exported() {
				continue
			}
			exported = append(exported, obj)
			named, ok := types.Unalias(obj.Type()).(*types.Named)
			if _, was := slices.BinarySearch(baseline, qualified(obj)+" type"); ok && was {
				d.released[named.Obj()] = qualified(obj)
			}
		}
	}
	for _, obj := range exported {
		switch name := qualified(obj); obj.(type) {
		case *types.Const:
			d.add(name, "const", d.text(obj.Type()))
		case *types.Var:
			d.add(name, "var", d.text(obj.Type()))
		case *types.Func:
			d.add(name, d.text(obj.Type()))
		case *types.TypeName:
			d.addType(name, types.Unalias(obj.Type()))
		}
	}
	slices.Sort(d.lines)
	return slices.Compact(d.lines)
}

func qualified(obj types.Object) string {
	if !obj.Exported() {
		return obj.Name()
	}
	return strings.TrimPrefix(obj.Pkg().Path(), module) + "." + obj.Name()
}

func (d *describer) add(words ...string) { d.lines = append(d.lines, strings.Join(words, " ")) }

func (d *describer) addType(name string, t types.Type) {
	named, ok := t.(*types.Named)
	if !ok || d.name(named) != name && !strings.Contains("/"+d.name(named), "/internal/") {
		d.add(name, "=", d.text(t))
		return
	}
	d.add(name, "type")
	if named.TypeParams() != nil {
		d.add(name, "parameters", d.parameters(named.TypeParams()))
	}
	if _, ok := t.Underlying().(*types.Struct); !ok {
		d.add(name, "is", d.text(t.Underlying()))
	} else if types.Comparable(t) {
		d.add(name, "comparable")
	}
	d.addFields(name, t, t, nil)
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if m.Obj().Exported() {
			d.add(name+"."+m.Obj().Name(), "method", d.text(m.Type()))
			if types.NewMethodSet(t).Lookup(nil, m.Obj().Name()) != nil {
				d.add(name+"."+m.Obj().Name(), "value receiver")
			}
		}
	}
}

// addFields adds the fields that root has through t. Promoted fields differ from direct ones, which a
// composite literal can set.
func (d *describer) addFields(name string, root, t types.Type, outer []*types.Struct) {
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || slices.Contains(outer, s) {
		return
	}
	for i := range s.NumFields() {
		f := s.Field(i)
		if found, _, _ := types.LookupFieldOrMethod(root, true, f.Pkg(), f.Name()); f.Exported() && found == f {
			kind := "field"
			if len(outer) > 0 {
				kind = "promoted field"
			}
			d.add(name+"."+f.Name(), kind, d.text(f.Type()))
			if key, _, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ","); key != "" {
				d.add(name+"."+f.Name(), "json", key)
			}
		}
		if f.Embedded() {
			d.addFields(name, root, f.Type(), append(outer, s))
		}
	}
}

func (d *describer) name(t *types.Named) string {
	if name, ok := d.released[t.Obj()]; ok {
		return name
	}
	return qualified(t.Obj())
}

// text is like types.TypeString, but resolves aliases and omits parameter names.
func (d *describer) text(t types.Type) string {
	var parts []string
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for arg := range t.TypeArgs().Types() {
			parts = append(parts, d.text(arg))
		}
		return d.name(t) + brackets(parts)
	case *types.TypeParam:
		return fmt.Sprint("T", t.Index())
	case *types.Pointer:
		return "*" + d.text(t.Elem())
	case *types.Slice:
		return "[]" + d.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), d.text(t.Elem()))
	case *types.Map:
		return "map[" + d.text(t.Key()) + "]" + d.text(t.Elem())
	case *types.Chan:
		return []string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + d.text(t.Elem())
	case *types.Tuple:
		for v := range t.Variables() {
			parts = append(parts, d.text(v.Type()))
		}
		return strings.Join(parts, ", ")
	case *types.Signature:
		params := d.text(t.Params())
		if t.Variadic() {
			params += "..."
		}
		return "func" + d.parameters(t.TypeParams()) + "(" + params + ") (" + d.text(t.Results()) + ")"
	case *types.Struct:
		for f := range t.Fields() {
			parts = append(parts, f.Name()+" "+d.text(f.Type()))
		}
		return "struct{" + strings.Join(parts, "; ") + "}"
	case *types.Interface:
		for m := range t.Methods() {
			parts = append(parts, m.Name()+" "+d.text(m.Type()))
		}
		if !t.IsMethodSet() {
			for embedded := range t.EmbeddedTypes() {
				parts = append(parts, d.text(embedded))
			}
		}
		return "interface{" + strings.Join(parts, "; ") + "}"
	default:
		return t.String()
	}
}

func (d *describer) parameters(list *types.TypeParamList) string {
	var parts []string
	for p := range list.TypeParams() {
		parts = append(parts, d.text(p.Constraint()))
	}
	return brackets(parts)
}

func brackets(parts []string) string {
	if len(parts) == 0 {
		return ""
	}
	return "[" + strings.Join(parts, ", ") + "]"
}
