package volumes

import (
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
)

// groupAnnotation names a group that every pod which uses a PersistentVolume joins.
const groupAnnotation = "pv.beta.kubernetes.io/gid"

// annotatedGroup ignores a value that is not a number, as upstream does.
func annotatedGroup(pv *corev1.PersistentVolume) *int64 {
	gid, err := strconv.ParseInt(pv.Annotations[groupAnnotation], 10, 64)
	if err != nil {
		return nil
	}
	return &gid
}

// WithGroups returns the pod, or a copy whose supplementalGroups include the groups that its
// PersistentVolumes are annotated with. Call it after Setup.
func (m *Manager) WithGroups(pod *corev1.Pod) *corev1.Pod {
	groups := m.groups(pod)
	if len(groups) == 0 {
		return pod
	}
	pod = pod.DeepCopy()
	if pod.Spec.SecurityContext == nil {
		pod.Spec.SecurityContext = &corev1.PodSecurityContext{}
	}
	sc := pod.Spec.SecurityContext
	for _, gid := range groups {
		if !slices.Contains(sc.SupplementalGroups, gid) {
			sc.SupplementalGroups = append(sc.SupplementalGroups, gid)
		}
	}
	return pod
}

func (m *Manager) groups(pod *corev1.Pod) (groups []int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range pod.Spec.Volumes {
		if st := m.pods[pod.UID][pod.Spec.Volumes[i].Name]; st != nil && st.group != nil {
			groups = append(groups, *st.group)
		}
	}
	return groups
}
