package ownership

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// maxPending is how many Pending pods one workload may have. Without it, a mistyped replica
// count would fill the memory of the control plane with pods that can never run.
const maxPending = 5000

// maxPendingBytes lowers that number for a workload with a large template, which each pod copies.
const maxPendingBytes = 64 << 20

// Allowance returns how many of the wanted new pods an owner may create now, given the pods
// that it has. It records an event when that is fewer than wanted.
func (p Pods) Allowance(owner runtime.Object, have []*corev1.Pod, wanted int) int {
	if wanted == 0 {
		return 0
	}
	limit := maxPending
	if sized, ok := owner.(interface{ Size() int }); ok {
		limit = min(limit, maxPendingBytes/max(sized.Size(), 1))
	}
	room := limit
	for _, pod := range have {
		if pod.Status.Phase == corev1.PodPending && pod.DeletionTimestamp == nil {
			room--
		}
	}
	if room = max(room, 0); wanted <= room {
		return wanted
	}
	p.Events.Eventf(owner, corev1.EventTypeWarning, "TooManyPendingPods",
		"Reached the limit of %d pending pods; more will be created as these start. Add capacity or request fewer pods", limit)
	return room
}
