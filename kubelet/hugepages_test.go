package kubelet

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func TestHugePageSizes(t *testing.T) {
	for name, files := range map[string]fstest.MapFS{
		"v1": {"hugetlb/hugetlb.2MB.limit_in_bytes": {}, "hugetlb/hugetlb.2MB.rsvd.limit_in_bytes": {}},
		"v2": {"custom/kubepods/hugetlb.2MB.max": {}, "custom/kubepods/hugetlb.2MB.rsvd.max": {}},
	} {
		mount := t.TempDir()
		if err := os.CopyFS(mount, files); err != nil {
			t.Fatal(err)
		}
		if got := hugePageSizes(mount, "/custom"); !slices.Equal(got, []string{"2MB"}) {
			t.Errorf("cgroup %s: got %v", name, got)
		}
	}
}
