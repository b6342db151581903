package volumebinder

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/storage/volume"
)

// release hands a volume over to its reclaim policy. If nothing can carry that policy out, the
// volume fails with an explanation and keeps its data.
func (c *Controller) release(ctx context.Context, v *corev1.PersistentVolume) error {
	if v.Status.Phase == corev1.VolumeFailed {
		return nil
	}
	reason, message := unreclaimable(v)
	if reason == "" {
		_, err := c.volumePhase(ctx, v, corev1.VolumeReleased, "")
		return err
	}
	if _, err := c.volumePhase(ctx, v, corev1.VolumeFailed, message); err != nil {
		return err
	}
	c.cfg.Events.Event(v, corev1.EventTypeWarning, reason, message)
	return nil
}

func unreclaimable(v *corev1.PersistentVolume) (reason, message string) {
	const advice = "; the data was kept, so remove it and delete the PersistentVolume manually"
	provisioner := v.Annotations[volume.AnnDynamicallyProvisioned]
	external := v.Spec.CSI != nil || v.Annotations[volume.AnnMigratedTo] != "" ||
		provisioner != "" && !strings.HasPrefix(provisioner, "kubernetes.io/")
	switch policy := v.Spec.PersistentVolumeReclaimPolicy; {
	case policy == corev1.PersistentVolumeReclaimRecycle:
		return "VolumeFailedRecycle", "reclaim policy Recycle is not supported" + advice
	case policy == corev1.PersistentVolumeReclaimDelete && !external:
		return "VolumeFailedDelete", "reclaim policy Delete requires a provisioner, and this volume has none" + advice
	}
	return "", ""
}

// unbind frees a volume whose claim was bound to a different one.
func (c *Controller) unbind(ctx context.Context, v *corev1.PersistentVolume) error {
	if v.Annotations[volume.AnnDynamicallyProvisioned] != "" && v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
		return c.release(ctx, v)
	}
	next := v.DeepCopy()
	next.Spec.ClaimRef.UID = "" // a user's reservation stays
	if v.Annotations[volume.AnnBoundByController] != "" {
		next.Spec.ClaimRef = nil
		delete(next.Annotations, volume.AnnBoundByController)
	}
	_, err := c.cfg.Client.CoreV1().PersistentVolumes().Update(ctx, next, metav1.UpdateOptions{})
	return wrap(err, "unbinding volume")
}
