package history

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

func TestTemplateRejectsHugeQuantity(t *testing.T) {
	var r appsv1.ControllerRevision
	r.Data.Raw = []byte(`{"spec":{"template":{"spec":{"overhead":{"cpu":"1e-999999999"}}}}}`)
	if _, err := Template(&r); err == nil || !strings.Contains(err.Error(), "out of range") {
		t.Errorf("got %v, want a range error", err)
	}
}
