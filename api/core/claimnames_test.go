package core

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

func TestErrorsDoNotRepeatManyClaimNames(t *testing.T) {
	c := podChecker{claims: sets.New[string]()}
	for i := range 1000 {
		c.claims.Insert(fmt.Sprint("claim", i))
	}
	errs := c.checkClaimNames([]corev1.ResourceClaim{{Name: "missing"}}, field.NewPath("claims"))
	if len(errs) != 1 || errs[0].Detail != "must be one of the names in pod.spec.resourceClaims" {
		t.Errorf("got %.200v, want one short error", errs)
	}
}
