package rest

import (
	"fmt"
	"slices"

	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/skiff-k8s/skiff/api"
)

// Limits of the errors in one response. Each may repeat a large value, and joining their messages
// takes quadratic time.
const (
	maxCauses     = 500
	maxCauseBytes = 1 << 20
)

func truncateCauses(errs field.ErrorList) field.ErrorList {
	size := 0
	for i, e := range errs {
		if i == maxCauses || size > maxCauseBytes {
			return append(errs[:i:i], &field.Error{Type: field.ErrorTypeTooMany, Field: e.Field,
				BadValue: field.OmitValueType{}, Detail: fmt.Sprintf("%d more errors are not shown", len(errs)-i)})
		}
		size += len(e.Error())
	}
	return errs
}

// invalid is the 422 of an object, with bad values as upstream shows them.
func invalid(kind schema.GroupKind, name string, errs field.ErrorList) error {
	errs = truncateCauses(errs)
	// Rules that upstream declares speak once where written ones speak twice.
	errs = slices.CompactFunc(errs, func(a, b *field.Error) bool { return a.Field == b.Field && a.Error() == b.Error() })
	for _, e := range errs {
		e.BadValue = api.Internal(e.BadValue)
	}
	if kind.Group == eventsv1.GroupName {
		kind.Group = "" // events are validated as those of the core group
	}
	return apierrors.NewInvalid(kind, name, errs)
}
