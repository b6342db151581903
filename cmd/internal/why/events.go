package why

import (
	"cmp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// history is an object's events, newest first.
type history []*corev1.Event

// events reads the history of obj, and records a failure in o.
func (d *diagnosis) events(o *Object, obj metav1.Object) history {
	// The kubelet records a static pod's events under the UID in this annotation.
	uid := cmp.Or(types.UID(obj.GetAnnotations()[corev1.MirrorPodAnnotationKey]), obj.GetUID())
	events, err := d.read.Events(uid)
	if err != nil {
		o.add(unreadable(stageEvents, "events", err))
		return nil
	}
	// Timestamps are in seconds; names end in the creation time in nanoseconds.
	slices.SortFunc(events, func(a, b *corev1.Event) int {
		return cmp.Or(lastSeen(b).Compare(lastSeen(a)), cmp.Compare(b.Name, a.Name))
	})
	return events
}

func lastSeen(e *corev1.Event) time.Time {
	switch {
	case e.Series != nil:
		return e.Series.LastObservedTime.Time
	case !e.LastTimestamp.IsZero():
		return e.LastTimestamp.Time
	}
	return e.EventTime.Time
}

// latest returns the newest event with one of the reasons, or nil.
func (h history) latest(reasons ...string) *corev1.Event {
	return h.find(func(e *corev1.Event) bool { return slices.Contains(reasons, e.Reason) })
}

// failure is like latest, but returns nil unless that event is a warning. Passing the reasons
// for success too excludes failures that have since been resolved.
func (h history) failure(reasons ...string) *corev1.Event {
	if e := h.latest(reasons...); e != nil && e.Type == corev1.EventTypeWarning {
		return e
	}
	return nil
}

// about returns a container's newest event whose message contains lower-case text, or nil.
func (h history) about(container, text string) *corev1.Event {
	return h.find(func(e *corev1.Event) bool {
		return strings.HasSuffix(e.InvolvedObject.FieldPath, "{"+container+"}") && strings.Contains(strings.ToLower(e.Message), text)
	})
}

func (h history) find(match func(*corev1.Event) bool) *corev1.Event {
	if i := slices.IndexFunc(h, match); i >= 0 {
		return h[i]
	}
	return nil
}

// eventsUnknown reports whether reading events failed, so that their absence proves nothing.
func (o *Object) eventsUnknown() bool {
	return slices.ContainsFunc(o.Steps, func(s Step) bool { return s.Stage == stageEvents })
}
