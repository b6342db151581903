package statefulset

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/controllers/controller"
)

const deleteClaims = appsv1.DeletePersistentVolumeClaimRetentionPolicyType

func retentionOf(set *appsv1.StatefulSet) appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy {
	return ptr.Deref(set.Spec.PersistentVolumeClaimRetentionPolicy, appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{})
}

func inRange(set *appsv1.StatefulSet, ordinal int) bool {
	return ordinal >= startOrdinal(set) && ordinal < startOrdinal(set)+replicas(set)
}

// otherController returns a claim's controller if it is neither the set nor the pod, which may
// be nil. The retention policy does not apply to such a claim.
func otherController(set *appsv1.StatefulSet, pod *corev1.Pod, refs []metav1.OwnerReference) *metav1.OwnerReference {
	for i, r := range refs {
		if ptr.Deref(r.Controller, false) && r.UID != set.UID && (pod == nil || r.UID != pod.UID) {
			return &refs[i]
		}
	}
	return nil
}

// ownedByEarlierPod reports whether the garbage collector is about to delete a claim along with
// an earlier pod of the same name. A new pod must not store data in it.
func ownedByEarlierPod(set *appsv1.StatefulSet, claim *corev1.PersistentVolumeClaim, pod *corev1.Pod) bool {
	return retentionOf(set).WhenScaled == deleteClaims && slices.ContainsFunc(claim.OwnerReferences, func(r metav1.OwnerReference) bool {
		return r.APIVersion == "v1" && r.Kind == "Pod" && r.Name == pod.Name && r.UID != pod.UID
	})
}

// fromTemplate reports whether a claim is named after one of the set's templates.
func fromTemplate(set *appsv1.StatefulSet, claim *corev1.PersistentVolumeClaim) bool {
	m := podName.FindStringSubmatch(claim.Name)
	return m != nil && slices.ContainsFunc(set.Spec.VolumeClaimTemplates, func(t corev1.PersistentVolumeClaim) bool {
		return m[1] == t.Name+"-"+set.Name
	})
}

func (c *Controller) claimChanged(claim *corev1.PersistentVolumeClaim) {
	sets, err := c.sets.StatefulSets(claim.Namespace).List(labels.Everything())
	if err != nil {
		return
	}
	for _, set := range sets {
		if fromTemplate(set, claim) {
			c.loop.Add(controller.KeyOf(set))
		}
	}
}

func (c *Controller) existingClaims(set *appsv1.StatefulSet, ordinal int) []*corev1.PersistentVolumeClaim {
	var found []*corev1.PersistentVolumeClaim
	for i := range set.Spec.VolumeClaimTemplates {
		name := claimName(set, &set.Spec.VolumeClaimTemplates[i], ordinal)
		if claim, err := c.claims.PersistentVolumeClaims(set.Namespace).Get(name); err == nil {
			found = append(found, claim)
		}
	}
	return found
}

// retentionUpdates returns copies of the claims whose owners must change, by name.
func (c *Controller) retentionUpdates(s state) map[string]*corev1.PersistentVolumeClaim {
	updates := map[string]*corev1.PersistentVolumeClaim{}
	check := func(claim *corev1.PersistentVolumeClaim, pod *corev1.Pod, condemned bool) {
		if owners, changed := claimOwners(s.set, pod, condemned, claim.OwnerReferences); changed {
			updates[claim.Name] = claim.DeepCopy()
			updates[claim.Name].OwnerReferences = owners
		}
	}
	// A change to Retain also covers the claims that earlier scale-downs left without a pod.
	for _, claim := range c.owned.Dependents(s.set) {
		if fromTemplate(s.set, claim) {
			check(claim, nil, false)
		}
	}
	policy := retentionOf(s.set)
	deletes := policy.WhenDeleted == deleteClaims || policy.WhenScaled == deleteClaims
	for _, pod := range s.pods {
		_, ordinal := ordinalOf(pod)
		for _, claim := range c.existingClaims(s.set, ordinal) {
			if other := otherController(s.set, pod, claim.OwnerReferences); other != nil && deletes {
				c.cfg.Events.Eventf(s.set, corev1.EventTypeWarning, "ConflictingController",
					"The retention policy does not apply to PersistentVolumeClaim %s, which is controlled by %s %s", claim.Name, other.Kind, other.Name)
			}
			check(claim, pod, !inRange(s.set, ordinal))
		}
	}
	return updates
}

// applyRetention sets the owner references through which the garbage collector deletes claims.
func (c *Controller) applyRetention(ctx context.Context, s state) error {
	updates := c.retentionUpdates(s)
	if len(updates) == 0 {
		return nil
	}
	// Acting on an outdated policy or replica count could delete data.
	live, err := c.cfg.Client.AppsV1().StatefulSets(s.set.Namespace).Get(ctx, s.set.Name, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("reading StatefulSet: %w", err)
	}
	if live.UID != s.set.UID || live.Generation != s.set.Generation || live.DeletionTimestamp != nil {
		return controller.ErrStale
	}
	var errs []error
	for _, claim := range updates {
		_, err := c.cfg.Client.CoreV1().PersistentVolumeClaims(claim.Namespace).Update(ctx, claim, metav1.UpdateOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			errs = append(errs, fmt.Errorf("setting owners of claim %s: %w", claim.Name, err))
		}
	}
	return errors.Join(errs...)
}
