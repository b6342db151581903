package negotiate

import (
	"bytes"
	"cmp"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kjson "k8s.io/apimachinery/pkg/runtime/serializer/json"

	"github.com/skiff-k8s/skiff/internal/decodelimit"
)

// checkLimits checks data against the type that it will be decoded into. That is the type that
// the data names, which need not be the one that the endpoint takes. Data whose kind cannot be
// read is left to the serializer, which fails at the same step.
func (c *Codecs) checkLimits(m Media, data []byte, kind *schema.GroupVersionKind, into runtime.Object) error {
	switch m {
	case Protobuf:
		var envelope runtime.Unknown
		if rest, ok := bytes.CutPrefix(data, []byte("k8s\x00")); !ok || envelope.Unmarshal(rest) != nil {
			return nil
		}
		if t := c.typeOf(envelope.GroupVersionKind(), kind, into); t != nil {
			return decodelimit.Protobuf(envelope.Raw, t)
		}
		return nil
	case YAML:
		var err error
		if data, err = decodelimit.YAML(data); err != nil {
			return err
		}
	}
	return decodelimit.JSONFunc(data, func() reflect.Type {
		named, err := kjson.DefaultMetaFactory.Interpret(data)
		if err != nil {
			return nil
		}
		return c.typeOf(*named, kind, into)
	})
}

// typeOf completes a partly named kind as the serializers do, and returns its Go type.
func (c *Codecs) typeOf(named schema.GroupVersionKind, kind *schema.GroupVersionKind, into runtime.Object) reflect.Type {
	if into != nil {
		kinds, _, err := c.scheme.ObjectKinds(into)
		if err != nil {
			return reflect.TypeOf(into) // unregistered types are decoded into directly
		}
		kind = cmp.Or(kind, &kinds[0])
	}
	if kind != nil {
		named.Kind = cmp.Or(named.Kind, kind.Kind)
		if named.Version == "" {
			named.Group, named.Version = kind.Group, kind.Version
		}
	}
	return c.scheme.AllKnownTypes()[named]
}
