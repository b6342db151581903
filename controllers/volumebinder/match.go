package volumebinder

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/storage/volume"
	"k8s.io/utils/ptr"
)

// bestMatch returns the volume for a claim, or nil: one reserved for it, or else the smallest
// among those with the fewest access modes that the claim does not need.
func bestMatch(claim *corev1.PersistentVolumeClaim, all []*corev1.PersistentVolume, delay bool) (*corev1.PersistentVolume, error) {
	byRank := map[int][]*corev1.PersistentVolume{}
	for _, v := range all {
		// FindMatchingVolume checks access modes only when it is given a node.
		if !volume.CheckAccessModes(claim, v) {
			continue
		}
		rank := len(v.Spec.AccessModes)
		if volume.IsVolumeBoundToClaim(v, claim) {
			rank = 0
		}
		byRank[rank] = append(byRank[rank], v)
	}
	for _, rank := range slices.Sorted(maps.Keys(byRank)) {
		// With a fixed order, a retry on an outdated cache picks the same volume again.
		slices.SortFunc(byRank[rank], func(a, b *corev1.PersistentVolume) int { return cmp.Compare(a.Name, b.Name) })
		if v, err := volume.FindMatchingVolume(claim, byRank[rank], nil, nil, delay, true); v != nil || err != nil {
			return v, err
		}
	}
	return nil, nil
}

// mismatch returns why a claim cannot bind to the volume that it names, or "".
func mismatch(claim *corev1.PersistentVolumeClaim, v *corev1.PersistentVolume) string {
	switch {
	case v.DeletionTimestamp != nil:
		return fmt.Sprintf("the volume is marked for deletion %q", v.Name)
	case v.Spec.Capacity.Storage().Cmp(*claim.Spec.Resources.Requests.Storage()) < 0:
		return "requested PV is too small"
	case volume.GetPersistentVolumeClass(v) != volume.GetPersistentVolumeClaimClass(claim):
		return "storageClassName does not match"
	case ptr.Deref(v.Spec.VolumeAttributesClassName, "") != ptr.Deref(claim.Spec.VolumeAttributesClassName, ""):
		return "volumeAttributesClassName does not match"
	case volume.CheckVolumeModeMismatches(&claim.Spec, &v.Spec):
		return "incompatible volumeMode"
	case !volume.CheckAccessModes(claim, v):
		return "incompatible accessMode"
	}
	return ""
}
