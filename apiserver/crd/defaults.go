package crd

import (
	"fmt"

	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// maxDefaults bounds the bytes that a schema's defaults add to one object. A default is copied
// into every list item that omits it, so a small object can otherwise grow without bound.
const maxDefaults = 3 << 20

// defaultsFit reports whether defaulting obj stays within maxDefaults.
func defaultsFit(obj map[string]any, s *structuralschema.Structural) bool {
	left := defaultsBudget(maxDefaults)
	return left.visit(obj, s, false)
}

type defaultsBudget int

// visit charges for the parts of a JSON value that come from defaults. added means that all of
// it does. s is nil where the schema does not describe the value.
func (b *defaultsBudget) visit(value any, s *structuralschema.Structural, added bool) bool {
	if s == nil {
		if !added {
			return true
		}
		s = &structuralschema.Structural{}
	}
	if value == nil && !s.Nullable && s.Default.Object != nil {
		value, added = s.Default.Object, true
	}
	if added {
		text, _ := value.(string)
		*b -= defaultsBudget(len(text) + 3)
	}
	if *b < 0 {
		return false
	}
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			if !b.visit(item, s.Items, added) {
				return false
			}
		}
	case map[string]any:
		return b.visitObject(value, s, added)
	}
	return true
}

func (b *defaultsBudget) visitObject(obj map[string]any, s *structuralschema.Structural, added bool) bool {
	var property structuralschema.Structural
	for name := range s.Properties {
		if _, set := obj[name]; !set && s.Properties[name].Default.Object != nil {
			*b -= defaultsBudget(len(name))
			if property = s.Properties[name]; !b.visit(property.Default.Object, &property, true) {
				return false
			}
		}
	}
	for name, value := range obj {
		var of *structuralschema.Structural
		if p, ok := s.Properties[name]; ok {
			property, of = p, &property
		} else if s.AdditionalProperties != nil {
			of = s.AdditionalProperties.Structural
		}
		if added {
			*b -= defaultsBudget(len(name))
		}
		if !b.visit(value, of, added) {
			return false
		}
	}
	return true
}

func defaultsTooLarge() field.ErrorList {
	return field.ErrorList{field.Forbidden(field.NewPath("<root>"),
		fmt.Sprintf("the schema's defaults would add more than %d MiB to the object; use fewer list items or smaller defaults", maxDefaults>>20))}
}
