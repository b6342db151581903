package property

import (
	"encoding/json"
	"maps"
	"slices"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// leafSchemas are unusual structural schemas.
var leafSchemas = []string{
	`{"type":"string"}`,
	`{"type":"string","enum":["","null","~",null]}`,
	`{"type":"string","format":"date-time","description":"\u0000\u007f\ud83d\ude00 \"$ref\":\"#/a\""}`,
	`{"type":"string","pattern":"^(a*)*$","maxLength":9223372036854775807,"default":""}`,
	`{"type":"integer","minimum":-1e308,"maximum":1e308,"multipleOf":0}`,
	`{"type":"integer","default":9223372036854775807,"x-kubernetes-validations":[{"rule":"1 / self >= 0"}]}`,
	`{"type":"number","exclusiveMinimum":true,"example":{"$ref":"a"},"externalDocs":{}}`,
	`{"type":"boolean","not":{},"allOf":[{}],"oneOf":[{},{}]}`,
	`{"x-kubernetes-int-or-string":true,"anyOf":[{"type":"integer"},{"type":"string"}]}`,
	`{"x-kubernetes-preserve-unknown-fields":true}`,
	`{"type":"object","x-kubernetes-embedded-resource":true,"x-kubernetes-preserve-unknown-fields":true}`,
	`{"type":"object","additionalProperties":true,"required":["missing"]}`,
	`{"type":"object","additionalProperties":false,"default":{}}`,
	`{"type":"array","x-kubernetes-preserve-unknown-fields":true,"items":{"type":"string"},"x-kubernetes-list-type":"set"}`,
	`{"type":"array","x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["a"],"items":{"type":"object","properties":{"a":{"type":"string","default":""}}}}`,
}

var propertyNames = []string{"a", "a", "b", "", "$ref", "a.b/c~", "type", "properties", "required", "default", "metadata", "<<", "x-a"}

// schema returns a random schema for part of a custom resource.
func (g *Generator) schema(depth int) apiextensionsv1.JSONSchemaProps {
	s := apiextensionsv1.JSONSchemaProps{Nullable: g.OneIn(3)}
	switch shape := g.IntN(5); {
	case depth == 0 || shape == 0:
		g.round.Must(json.Unmarshal([]byte(Pick(g, leafSchemas)), &s))
	case shape == 1:
		s.Type, s.Items = "array", &apiextensionsv1.JSONSchemaPropsOrArray{Schema: new(g.schema(depth - 1))}
	case shape == 2:
		s.Type, s.AdditionalProperties = "object", &apiextensionsv1.JSONSchemaPropsOrBool{Allows: true, Schema: new(g.schema(depth - 1))}
	default:
		s.Type, s.Properties = "object", map[string]apiextensionsv1.JSONSchemaProps{}
		for range 1 + g.IntN(4) {
			name := Pick(g, propertyNames)
			s.Properties[name] = g.schema(depth - 1)
			if g.OneIn(4) {
				s.Required = append(s.Required, name)
			}
		}
	}
	return s
}

// instance returns a JSON value that mostly fits a schema.
func (g *Generator) instance(s *apiextensionsv1.JSONSchemaProps) any {
	if s == nil || s.Type == "" || g.OneIn(20) {
		return json.RawMessage(Pick(g, documents))
	}
	switch s.Type {
	case "string":
		return Pick(g, words)
	case "integer":
		return Pick(g, integers)
	case "number":
		return Pick(g, floats)
	case "boolean":
		return g.OneIn(2)
	case "array":
		list := make([]any, g.IntN(3))
		for i := range list {
			list[i] = g.instance(s.Items.Schema)
		}
		return list
	}
	object := map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		if slices.Contains(s.Required, name) || g.OneIn(2) {
			object[name] = g.instance(new(s.Properties[name]))
		}
	}
	if s.AdditionalProperties != nil {
		object[Pick(g, words)] = g.instance(s.AdditionalProperties.Schema)
	}
	return object
}
