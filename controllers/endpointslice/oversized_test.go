package endpointslice

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// The API accepts 1000 endpoints in a slice, more than this controller puts into one.
func TestOversizedSlice(t *testing.T) {
	s := state{service: service(), node: func(string) *corev1.Node { return &corev1.Node{} }}
	for i := range maxEndpoints + 1 {
		s.pods = append(s.pods, pod(i, true))
	}
	created := decide(s).create
	created[0].Endpoints = append(created[0].Endpoints, created[1].Endpoints...)
	s.slices, s.pods[0] = created[:1], pod(0, false)
	if p := decide(s); len(p.update) != 1 || len(p.update[0].Endpoints) != len(s.pods) {
		t.Errorf("plan: %+v", p)
	}
}
