package core

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestHugePageSizeIsBounded(t *testing.T) {
	for size, want := range map[corev1.ResourceName]bool{"2Mi": true, "1Gi": true, "1e64": false, "1e999999999": false, "1e-999999999": false} {
		if got := wholeHugePages("hugepages-"+size, resource.MustParse("1Gi")); got != want {
			t.Errorf("page size %s: valid = %t, want %t", size, got, want)
		}
	}
}
