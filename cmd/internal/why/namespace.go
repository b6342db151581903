package why

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

func (d *diagnosis) namespaceDeletion(ns *corev1.Namespace) *Object {
	o := &Object{Kind: "Namespace", Name: ns.Name, Summary: string(ns.Status.Phase)}
	if ns.DeletionTimestamp == nil {
		o.add(step(stageDeletion, OK, "the namespace is not being deleted; its contents were not examined"))
		return o
	}
	if slices.Contains(ns.Spec.Finalizers, corev1.FinalizerKubernetes) {
		d.namespaceContents(o, ns)
	} else if len(ns.Spec.Finalizers) > 0 {
		o.add(step(stageDeletion, Blocked, "held by spec.finalizers: %s", ns.Spec.Finalizers).
			withFix("Check the controller that owns the finalizer. If it is permanently gone, remove the entry through the namespace's finalize subresource."))
	}
	if len(ns.Finalizers) > 0 || len(o.Steps) == 0 {
		d.finalizers(o, ns)
	}
	return o
}

func (d *diagnosis) namespaceContents(o *Object, ns *corev1.Namespace) {
	d.terminatingPods(o, &metav1.LabelSelector{})
	if len(ns.Status.Conditions) == 0 && len(o.Children) == 0 {
		o.add(step(stageDeletion, d.overdue(*ns.DeletionTimestamp), "the namespace controller has not reported progress").withFix(controllerFix))
	}
	for _, c := range ns.Status.Conditions {
		if c.Status != corev1.ConditionTrue {
			continue
		}
		s := step(stageDeletion, Blocked, "%s", c.Message)
		switch c.Type {
		case corev1.NamespaceDeletionDiscoveryFailure, corev1.NamespaceDeletionGVParsingFailure:
			o.add(s.withFix("Restore or delete the APIService that is not available: " + d.kubectl("get", "apiservices")))
		case corev1.NamespaceDeletionContentFailure:
			// Upstream reports pods that are still in their grace period this way.
			if strings.Contains(c.Message, "unexpected items still remain") {
				s.State = Waiting
			}
			o.add(s.withFix("Resolve this error; check for an admission or conversion webhook that is down or denies the deletion."))
		case corev1.NamespaceContentRemaining:
			s.State = Waiting
			o.add(s)
			d.remaining(o, c.Message)
		}
	}
}

// remaining names objects of the resources that a NamespaceContentRemaining message lists.
func (d *diagnosis) remaining(o *Object, message string) {
	var objects []*Object
	var failures []Step
	for _, m := range regexp.MustCompile(`([a-z0-9][a-z0-9.-]*) has \d+ resource instances`).FindAllStringSubmatch(message, maxExamined) {
		gr := schema.ParseGroupResource(m[1])
		if gr == corev1.Resource("pods") {
			continue
		}
		items, err := d.read.Sample(gr)
		if err != nil {
			failures = append(failures, unreadable(stageDeletion, gr.String(), err))
		}
		for _, item := range items {
			if item.DeletionTimestamp != nil {
				child := &Object{Kind: gr.String(), Name: item.Name}
				d.finalizers(child, &item)
				objects = append(objects, child)
			}
		}
	}
	slices.SortStableFunc(objects, func(a, b *Object) int { return cmp.Compare(b.State(), a.State()) })
	o.Steps = append(o.Steps, firstFew(failures)...)
	o.Children = append(o.Children, firstFew(objects)...)
}
