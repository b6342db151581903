// Package celenv provides the Kubernetes CEL environment with a limit on quantities. CEL charges
// for the length of a quantity's text, but its exponent decides the time and memory that it takes.
package celenv

import (
	"sync"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"k8s.io/apimachinery/pkg/util/version"
	kubecel "k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/environment"

	"github.com/skiff-k8s/skiff/internal/decodelimit"
)

// Base returns the base environment. It is built on first use, to save memory.
func Base() *environment.EnvSet { return base() }

// Install must precede any call into a library that compiles CEL without taking an environment.
// Those libraries share a cached one, which Install replaces in place.
func Install() { base() }

var base = sync.OnceValue(func() *environment.EnvSet {
	shared := environment.MustBaseEnvSet(environment.DefaultCompatibilityVersion())
	text := []*cel.Type{cel.StringType}
	bounded, err := shared.Extend(environment.VersionedOptions{
		IntroducedVersion: version.MajorMinor(1, 0),
		EnvOptions: []cel.EnvOption{
			cel.Function("quantity", cel.Overload("string_to_quantity", text, kubecel.QuantityType, cel.UnaryBinding(quantity))),
			cel.Function("isQuantity", cel.Overload("is_quantity_string", text, cel.BoolType, cel.UnaryBinding(isQuantity))),
		},
	})
	if err != nil {
		panic(err) // the options are constant
	}
	*shared = *bounded
	return shared
})

func quantity(arg ref.Val) ref.Val {
	text, _ := arg.Value().(string) // CEL checks the type before the call
	q, err := decodelimit.Quantity(text)
	if err != nil {
		return types.WrapErr(err)
	}
	return kubecel.Quantity{Quantity: &q}
}

func isQuantity(arg ref.Val) ref.Val { return types.Bool(!types.IsError(quantity(arg))) }
