package apiextensions

import (
	"errors"
	"fmt"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	crdvalidation "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// explainPanic returns the errors of a definition on which the validation library panicked. The
// library does that when it compiles rules or selectable fields against a malformed schema.
func explainPanic(c *apiextensionsv1.CustomResourceDefinition, message string) field.ErrorList {
	versions := field.NewPath("spec", "versions")
	for i, v := range c.Spec.Versions {
		if v.Schema == nil || v.Schema.OpenAPIV3Schema == nil {
			continue
		}
		if err := checkShape(v.Schema.OpenAPIV3Schema); err != nil {
			return field.ErrorList{field.Invalid(versions.Index(i).Child("schema", "openAPIV3Schema"), field.OmitValueType{}, err.Error())}
		}
	}
	return field.ErrorList{field.Invalid(versions, field.OmitValueType{},
		"cannot validate the schema ("+message+"); check that x-kubernetes-validations and selectableFields refer only to typed fields")}
}

func checkShape(external *apiextensionsv1.JSONSchemaProps) error {
	var props apiextensions.JSONSchemaProps
	if err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(external, &props, nil); err != nil {
		return err
	}
	if _, err := schema.NewStructural(&props); err != nil {
		return fmt.Errorf("must be a structural schema: %w", err)
	}
	if crdvalidation.SchemaHas(&props, hasMisplacedChildren) {
		return errors.New("only type array may have items, and only type object may have properties or additionalProperties; x-kubernetes-int-or-string allows neither")
	}
	return nil
}

func hasMisplacedChildren(s *apiextensions.JSONSchemaProps) bool {
	allows := func(kind string) bool { return !s.XIntOrString && (s.Type == kind || s.Type == "") }
	return s.Items != nil && !allows("array") || (len(s.Properties) > 0 || s.AdditionalProperties != nil) && !allows("object")
}
