package localpath

import (
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/component-helpers/storage/volume"

	"github.com/skiff-k8s/skiff/api/localpath"
	"github.com/skiff-k8s/skiff/controllers/controllertest"
)

// startReporting runs the provisioner with a node that has the directory pvc-1, and returns a
// function that reads the node's orders once the provisioner is idle.
func startReporting(t *testing.T, objs ...runtime.Object) (*controllertest.Env, func() string) {
	e := controllertest.New(t, append(objs, class(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{
		Name: "n", Labels: map[string]string{corev1.LabelHostname: "n"},
		Annotations: map[string]string{localpath.ReportAnnotation: `{"directory":"/d","volumes":["pvc-1"]}`},
	}})...)
	c, err := New(e.Config)
	if err != nil {
		t.Fatal(err)
	}
	e.Start(c)
	return e, func() string {
		e.Settle()
		n, err := e.Client.CoreV1().Nodes().Get(t.Context(), "n", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return n.Annotations[localpath.OrdersAnnotation]
	}
}

// The binder never annotates a claim that is already terminating, and rescheduling clears the
// selected node. Deleting such a claim must still free its directory.
func TestDirectoryOfUnannotatedClaimIsPruned(t *testing.T) {
	for _, missing := range []string{volume.AnnStorageProvisioner, volume.AnnSelectedNode} {
		synctest.Test(t, func(t *testing.T) {
			c := claim("1", "n")
			delete(c.Annotations, missing)
			e, orders := startReporting(t, c)
			if got := orders(); got != "" {
				t.Fatalf("orders while the claim exists: %s", got)
			}
			if err := e.Client.CoreV1().PersistentVolumeClaims(c.Namespace).Delete(t.Context(), c.Name, metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
			if got := orders(); got != `{"prune":["pvc-1"]}` {
				t.Errorf("without %s: orders %q", missing, got)
			}
		})
	}
}

func TestReusedDirectoryIsKeptAndBlocksNothing(t *testing.T) {
	for name, reuse := range map[string]func(*corev1.PersistentVolume){
		"recreated by hand":       func(v *corev1.PersistentVolume) { v.Annotations = nil },
		"under another name":      func(v *corev1.PersistentVolume) { v.Name, v.Annotations = "restored", nil },
		"claim reference cleared": func(v *corev1.PersistentVolume) { v.Spec.ClaimRef = nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			_, orders := startReporting(t, pv("1", "n", corev1.VolumeReleased, reuse), claim("2", "n"))
			if got := orders(); got != `{"make":["pvc-2"]}` {
				t.Errorf("%s: orders %q", name, got)
			}
		})
	}
}
