package volumebinder_test

import (
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/component-helpers/storage/volume"
	"k8s.io/utils/ptr"
)

func TestVolumeFieldsMustMatch(t *testing.T) {
	for field, change := range map[string]func(*corev1.PersistentVolume){
		"capacity":                  func(v *corev1.PersistentVolume) { v.Spec.Capacity[corev1.ResourceStorage] = resource.MustParse("1Mi") },
		"accessModes":               func(v *corev1.PersistentVolume) { v.Spec.AccessModes[0] = corev1.ReadOnlyMany },
		"storageClassName":          func(v *corev1.PersistentVolume) { v.Spec.StorageClassName = "b" },
		"volumeMode":                func(v *corev1.PersistentVolume) { v.Spec.VolumeMode = ptr.To(corev1.PersistentVolumeBlock) },
		"volumeAttributesClassName": func(v *corev1.PersistentVolume) { v.Spec.VolumeAttributesClassName = nil },
	} {
		t.Run(field, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := start(t)
				fast := func(v *corev1.PersistentVolume) { v.Spec.VolumeAttributesClassName = ptr.To("fast") }
				wantsFast := func(c *corev1.PersistentVolumeClaim) { c.Spec.VolumeAttributesClassName = ptr.To("fast") }
				e.volume("wrong", "1Gi", "a", fast, change)
				e.volume("right", "2Gi", "a", fast)
				e.Settle()
				e.claim("searching", "1Gi", "a", wantsFast)
				e.claim("naming", "1Gi", "a", wantsFast, func(c *corev1.PersistentVolumeClaim) { c.Spec.VolumeName = "wrong" })
				e.Settle()
				e.wantVolume("wrong", corev1.VolumeAvailable, "")
				e.wantVolume("right", corev1.VolumeBound, "searching")
			})
		})
	}
}

func TestReclaimPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		for name, tt := range map[string]struct {
			policy      corev1.PersistentVolumeReclaimPolicy
			provisioner string
			want        corev1.PersistentVolumePhase
		}{
			"retain":      {corev1.PersistentVolumeReclaimRetain, "", corev1.VolumeReleased},
			"provisioned": {corev1.PersistentVolumeReclaimDelete, "example.com/disk", corev1.VolumeReleased},
			"static":      {corev1.PersistentVolumeReclaimDelete, "", corev1.VolumeFailed},
			"recycle":     {corev1.PersistentVolumeReclaimRecycle, "", corev1.VolumeFailed},
		} {
			e.volume(name, "1Gi", "a", func(v *corev1.PersistentVolume) {
				v.Annotations = map[string]string{volume.AnnDynamicallyProvisioned: tt.provisioner}
				v.Spec.PersistentVolumeReclaimPolicy = tt.policy
				v.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "ns", Name: "deleted", UID: "deleted"}
			})
			e.Settle()
			e.wantVolume(name, tt.want, "deleted")
		}
	})
}

func TestVolumeOfClaimBoundElsewhereIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		e.volume("first", "1Gi", "a")
		c := e.claim("c", "1Gi", "a")
		e.Settle()
		e.volume("second", "1Gi", "a", func(v *corev1.PersistentVolume) {
			v.Annotations = map[string]string{volume.AnnBoundByController: "yes"}
			v.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "ns", Name: "c", UID: c.UID}
		})
		e.Settle()
		e.wantVolume("first", corev1.VolumeBound, "c")
		e.wantVolume("second", corev1.VolumeAvailable, "")
	})
}
