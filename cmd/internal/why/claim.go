package why

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/component-helpers/storage/ephemeral"
	volumehelper "k8s.io/component-helpers/storage/volume"
	"k8s.io/utils/ptr"
)

// claimName returns the claim behind a pod's volume, or "".
func claimName(p *corev1.Pod, v corev1.Volume) string {
	switch {
	case v.PersistentVolumeClaim != nil:
		return v.PersistentVolumeClaim.ClaimName
	case v.Ephemeral != nil:
		return ephemeral.VolumeClaimName(p, &v)
	}
	return ""
}

// claims adds the pod's claim in the worst state to o, unless all are usable, and returns that state.
func (d *diagnosis) claims(o *Object, p *corev1.Pod) State {
	worst := &Object{}
	for _, v := range p.Spec.Volumes {
		name := claimName(p, v)
		if name == "" || worst.State() == Blocked {
			continue
		}
		result := &Object{Kind: "PersistentVolumeClaim", Name: name}
		switch c, err := d.read.Claim(name); {
		case apierrors.IsNotFound(err) && v.Ephemeral != nil:
			result.add(step(stageVolumes, d.overdue(p.CreationTimestamp), "the ephemeral volume's claim has not been created").
				withFix("Look for a FailedBinding event: " + d.kubectl("describe", "pod", p.Name)))
		case apierrors.IsNotFound(err):
			result.add(step(stageVolumes, Blocked, "the claim does not exist").withFix("Create the claim in the pod's namespace, or correct claimName."))
		case err != nil:
			result.add(unreadable(stageVolumes, "PersistentVolumeClaims", err))
		case c.DeletionTimestamp != nil:
			result.add(step(stageVolumes, Blocked, "the claim is being deleted").withFix("Delete the pods that use it, then recreate the claim."))
		default:
			s, needsPod := d.binding(result, c)
			if needsPod && p.Spec.NodeName != "" {
				s = step(stageBinding, Blocked, "the claim waits for the scheduler, which the pod's nodeName bypasses").withFix("Replace nodeName with a nodeSelector for kubernetes.io/hostname.")
			}
			result.add(s)
		}
		if result.State() > worst.State() {
			worst = result
		}
	}
	if worst.State() != OK {
		o.Children = append(o.Children, worst)
	}
	return worst.State()
}

// claimAndConsumers diagnoses a claim, and follows the pods that it waits for.
func (d *diagnosis) claimAndConsumers(c *corev1.PersistentVolumeClaim) *Object {
	o := &Object{Kind: "PersistentVolumeClaim", Name: c.Name, Summary: string(c.Status.Phase)}
	if c.DeletionTimestamp != nil {
		d.claimDeletion(o, c)
		return o
	}
	s, needsPod := d.binding(o, c)
	if needsPod {
		pods, ok := d.consumers(o, c)
		if pods = filter(pods, active); ok && len(pods) == 0 {
			s = step(stageBinding, Blocked, "its StorageClass binds on first use, and no pod uses the claim").withFix("Create a pod that mounts the claim.")
		}
		d.pods(o, pods)
	}
	if o.add(s) && c.Spec.Resources.Requests.Storage().Cmp(*c.Status.Capacity.Storage()) > 0 {
		o.add(d.resize(o, c))
	}
	return o
}

func (d *diagnosis) consumers(o *Object, c *corev1.PersistentVolumeClaim) ([]*corev1.Pod, bool) {
	pods, err := d.read.Pods(labels.Everything())
	if err != nil {
		return nil, o.add(unreadable(stagePods, "pods", err))
	}
	return filter(pods, func(p *corev1.Pod) bool {
		return slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return claimName(p, v) == c.Name })
	}), true
}

// binding also reports whether the claim waits for a pod to be scheduled.
func (d *diagnosis) binding(o *Object, c *corev1.PersistentVolumeClaim) (s Step, needsPod bool) {
	const staticFix = "Create a PersistentVolume with a matching class, size and access modes, or use a StorageClass that provisions volumes."
	className := volumehelper.GetPersistentVolumeClaimClass(c)
	switch {
	case c.Status.Phase == corev1.ClaimBound:
		return step(stageBinding, OK, "bound to volume %s", c.Spec.VolumeName), false
	case c.Status.Phase == corev1.ClaimLost:
		return step(stageBinding, Blocked, "the claim lost its volume %s", c.Spec.VolumeName).withFix("Restore the PersistentVolume, or recreate the claim."), false
	case c.Spec.VolumeName != "":
		return d.requestedVolume(o, c), false
	case className == "":
		s = step(stageBinding, d.overdue(c.CreationTimestamp), "the claim has no StorageClass, and no volume has matched it")
		if d.events(o, c).latest("FailedBinding") != nil {
			s.State = Blocked
		}
		return s.withFix(staticFix), false
	}
	class, err := d.read.StorageClass(className)
	if apierrors.IsNotFound(err) {
		return step(stageBinding, Blocked, "StorageClass %q does not exist", className).
			withFix("Create it, or recreate the claim with a class from: " + d.kubectl("get", "storageclass")), false
	}
	h := d.events(o, c)
	selected := c.Annotations[volumehelper.AnnSelectedNode] != ""
	switch failure := h.failure("ProvisioningFailed", "ProvisioningSucceeded"); {
	case failure != nil && (err != nil || !lastSeen(failure).Before(class.CreationTimestamp.Time)):
		if err != nil {
			o.add(unreadable(stageBinding, "StorageClasses", err))
		}
		return step(stageBinding, Blocked, "%s", failure.Message).withFix("Recreate the claim with settings that the provisioner supports, or resolve the provisioner's error."), false
	case err != nil:
		return unreadable(stageBinding, "StorageClasses", err), false
	case ptr.Deref(class.VolumeBindingMode, "") == storagev1.VolumeBindingWaitForFirstConsumer && !selected:
		return step(stageBinding, Waiting, "binds when a pod that uses it is scheduled"), true
	case class.Provisioner == volumehelper.NotSupportedProvisioner:
		return step(stageBinding, d.overdue(c.CreationTimestamp), "no volume of class %q has matched the claim", className).withFix(staticFix), false
	}
	s = step(stageBinding, Waiting, "provisioner %s has not created the volume", class.Provisioner)
	if requested := h.latest("ExternalProvisioning"); requested != nil && h.latest("Provisioning") == nil {
		s.State = d.overdue(requested.CreationTimestamp)
	}
	return s.withFix("Check that this provisioner is installed and running."), false
}

// requestedVolume explains a pending claim that names its volume.
func (d *diagnosis) requestedVolume(o *Object, c *corev1.PersistentVolumeClaim) Step {
	v, err := d.read.Volume(c.Spec.VolumeName)
	if apierrors.IsNotFound(err) {
		return step(stageBinding, Blocked, "volume %s does not exist", c.Spec.VolumeName).withFix("Create the PersistentVolume, or recreate the claim without volumeName.")
	}
	if err != nil {
		return unreadable(stageBinding, "PersistentVolumes", err)
	}
	if ref := v.Spec.ClaimRef; ref != nil && !volumehelper.IsVolumeBoundToClaim(v, c) {
		return step(stageBinding, Blocked, "volume %s is %s and reserved for another claim, %s/%s", v.Name, v.Status.Phase, ref.Namespace, ref.Name).
			withFix("Use another volume. To reuse a Released volume with its data, remove its spec.claimRef.")
	}
	if e := d.events(o, c).failure("VolumeMismatch", "FailedBinding"); e != nil {
		return step(stageBinding, Blocked, "%s", e.Message).withFix("Make the claim's class, size, access modes and volume mode match the volume.")
	}
	return step(stageBinding, Waiting, "not yet bound to volume %s", v.Name).withFix(controllerFix)
}

func (d *diagnosis) resize(o *Object, c *corev1.PersistentVolumeClaim) Step {
	if e := d.events(o, c).failure("VolumeResizeFailed", "FileSystemResizeRequired", "VolumeResizeSuccessful"); e != nil {
		return step(stageResize, Blocked, "%s", e.Message).withFix("Resolve the storage driver's error, or request a smaller size.")
	}
	return step(stageResize, Waiting, "expanding from %s to %s", c.Status.Capacity.Storage(), c.Spec.Resources.Requests.Storage()).
		withFix("Start or restart a pod that mounts the claim, and check the storage driver's resizer.")
}
