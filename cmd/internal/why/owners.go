package why

import (
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// owners names the controllers above obj, since a fix belongs in the topmost one's template.
func (d *diagnosis) owners(obj metav1.Object) []Step {
	ref := metav1.GetControllerOf(obj)
	if ref == nil {
		return nil
	}
	name := ref.Kind + " " + ref.Name
	s := step(stageOwners, OK, "controlled by %s", name)
	var owner metav1.Object
	var err error
	switch ref.APIVersion + "/" + ref.Kind {
	case "apps/v1/ReplicaSet":
		owner, err = d.read.ReplicaSet(ref.Name)
	case "batch/v1/Job":
		owner, err = d.read.Job(ref.Name)
	default:
		return []Step{s}
	}
	switch {
	case apierrors.IsNotFound(err), err == nil && owner.GetUID() != ref.UID:
		s = step(stageOwners, Warning, "its controller, %s, no longer exists", name)
	case err != nil:
		s = unreadable(stageOwners, name, err)
	default:
		if top := metav1.GetControllerOf(owner); top != nil {
			s.Text += " of " + top.Kind + " " + top.Name
		}
	}
	return []Step{s}
}

// controlled lists the objects that owner controls, and records a failure in o.
func controlled[T metav1.Object](o *Object, what string, list func(labels.Selector) ([]T, error), owner metav1.Object, selector *metav1.LabelSelector) ([]T, bool) {
	var items []T
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	if err == nil {
		items, err = list(parsed)
	}
	if err != nil {
		return nil, o.add(unreadable(stagePods, what, err))
	}
	return filter(items, func(item T) bool { return metav1.IsControlledBy(item, owner) }), true
}

func filter[T any](items []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !keep(item) })
}
