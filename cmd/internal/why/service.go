package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
)

func (d *diagnosis) service(svc *corev1.Service) *Object {
	o := &Object{Kind: "Service", Name: svc.Name, Summary: string(svc.Spec.Type) + " " + svc.Spec.ClusterIP}
	switch {
	case svc.DeletionTimestamp != nil:
		d.finalizers(o, svc)
	case svc.Spec.Type == corev1.ServiceTypeExternalName:
		o.add(step(stageEndpoints, OK, "a DNS alias for %s, which needs no endpoints", svc.Spec.ExternalName))
	default:
		if len(svc.Spec.Selector) > 0 {
			d.backends(o, svc)
		}
		s := d.endpoints(svc)
		if s.State == Waiting && o.State() <= Warning {
			s.Fix = controllerFix // the pods are ready, so the controller is behind
		}
		o.add(s)
		if svc.Spec.Type == corev1.ServiceTypeLoadBalancer {
			o.add(d.loadBalancer(o, svc))
		}
	}
	return o
}

func (d *diagnosis) backends(o *Object, svc *corev1.Service) {
	selector := labels.SelectorFromSet(svc.Spec.Selector)
	all, err := d.read.Pods(selector)
	if err != nil {
		o.add(unreadable(stageSelector, "pods", err))
		return
	}
	pods := filter(all, active)
	if len(pods) == 0 {
		s := step(stageSelector, Blocked, "%s matches no active pod", selector)
		switch {
		case d.selectedWorkload(o, selector):
			if o.Children[0].State() > Warning {
				s.State = Waiting
			} else {
				s.Fix = "Scale up the workload below."
			}
		case len(all) > 0:
			s.Fix = "Recreate the pods: all that match have finished or are terminating."
		default:
			s.Details = d.nearestLabels(o, svc.Spec.Selector)
			s.Fix = "Make the selector match the labels of pods in this namespace."
		}
		o.add(s)
		return
	}
	o.add(step(stageSelector, OK, "pods matching %s: %d", selector, len(pods)))
	var worst Step
	for _, port := range svc.Spec.Ports {
		if s := targetPort(port, pods); s.State > worst.State {
			worst = s
		}
	}
	if worst.State != OK {
		o.add(worst)
	}
	d.pods(o, pods)
}

// selectedWorkload follows the workload whose pods would match the selector, if there is one.
func (d *diagnosis) selectedWorkload(o *Object, selector labels.Selector) bool {
	deployments, err := d.read.Deployments()
	if err != nil {
		o.add(unreadable(stageOwners, "Deployments", err))
	}
	for _, dep := range deployments {
		if selector.Matches(labels.Set(dep.Spec.Template.Labels)) {
			o.Children = append(o.Children, d.deployment(dep))
			return true
		}
	}
	statefulSets, err := d.read.StatefulSets()
	if err != nil {
		o.add(unreadable(stageOwners, "StatefulSets", err))
	}
	for _, set := range statefulSets {
		if selector.Matches(labels.Set(set.Spec.Template.Labels)) {
			o.Children = append(o.Children, d.statefulSet(set))
			return true
		}
	}
	return false
}

// nearestLabels describes the pod that comes closest to matching a selector.
func (d *diagnosis) nearestLabels(o *Object, selector map[string]string) []string {
	pods, err := d.read.Pods(labels.Everything())
	if err != nil {
		o.add(unreadable(stageSelector, "pods", err))
	}
	var details []string
	best := 0
	for _, p := range filter(pods, active) {
		score := 0
		for key, want := range selector {
			if got, ok := p.Labels[key]; ok {
				score++
				for i := 0; i < min(len(got), len(want)) && got[i] == want[i]; i++ {
					score++
				}
			}
		}
		if score > best {
			best, details = score, []string{fmt.Sprintf("the closest pod, %s, has %s", p.Name, labels.Set(p.Labels))}
		}
	}
	return details
}

// targetPort returns the zero Step if the port fits the pods. A number only earns a warning,
// because a container may listen on ports that it does not declare.
func targetPort(port corev1.ServicePort, pods []*corev1.Pod) Step {
	named := port.TargetPort.Type == intstr.String
	declared := sets.New[string]()
	for _, p := range pods {
		for _, c := range containersOf(p) {
			if c.init && !c.sidecar() {
				continue
			}
			for _, cp := range c.Ports {
				if cp.Protocol == port.Protocol && (named && cp.Name == port.TargetPort.StrVal || !named && cp.ContainerPort == port.TargetPort.IntVal) {
					return Step{}
				}
				declared.Insert(strings.TrimSpace(fmt.Sprintf("%s %d/%s", cp.Name, cp.ContainerPort, cp.Protocol)))
			}
		}
	}
	s := step(stagePorts, Blocked, "no pod declares targetPort %s/%s (declared: %s)", &port.TargetPort, port.Protocol, cmp.Or(joinFew(sets.List(declared)), "none"))
	if !named {
		if len(declared) == 0 {
			return Step{}
		}
		s.State = Warning
	}
	return s.withFix("Set targetPort to the port on which the container listens.")
}

func (d *diagnosis) endpoints(svc *corev1.Service) Step {
	endpointSlices, err := d.read.EndpointSlices(svc.Name)
	if err != nil {
		return unreadable(stageEndpoints, "EndpointSlices", err)
	}
	ready, ports := sets.New[string](), sets.New[string]()
	for _, slice := range endpointSlices {
		for _, e := range slice.Endpoints {
			if ptr.Deref(e.Conditions.Ready, true) {
				ready.Insert(e.Addresses...)
				for _, p := range slice.Ports {
					ports.Insert(ptr.Deref(p.Name, ""))
				}
			}
		}
	}
	s := step(stageEndpoints, Waiting, "no ready endpoints")
	if len(ready) > 0 {
		i := slices.IndexFunc(svc.Spec.Ports, func(p corev1.ServicePort) bool { return !ports.Has(p.Name) })
		if i < 0 || svc.Spec.ClusterIP == corev1.ClusterIPNone {
			return step(stageEndpoints, OK, "ready: %s", joinFew(sets.List(ready)))
		}
		s.Text += fmt.Sprintf(" for port %d", svc.Spec.Ports[i].Port)
	}
	if len(svc.Spec.Selector) == 0 {
		s.State = Blocked
		s.Fix = "Add a selector, or provide an EndpointSlice with the Service's port names and the label " + discoveryv1.LabelServiceName + "=" + svc.Name + "."
	}
	return s
}

func (d *diagnosis) loadBalancer(o *Object, svc *corev1.Service) Step {
	if ingress := svc.Status.LoadBalancer.Ingress; len(ingress) > 0 {
		return step(stageLoadBalancer, OK, "load balancer at %s", cmp.Or(ingress[0].IP, ingress[0].Hostname))
	}
	h := d.events(o, svc)
	if e := h.find(func(e *corev1.Event) bool {
		return e.Type == corev1.EventTypeWarning && !strings.Contains(e.Reason, "Endpoint")
	}); e != nil {
		return step(stageLoadBalancer, Blocked, "%s", e.Message).withFix("Resolve the load balancer controller's error, or use a NodePort Service.")
	}
	s := step(stageLoadBalancer, Waiting, "no load balancer address has been assigned")
	if h.latest("EnsuringLoadBalancer") == nil && !o.eventsUnknown() {
		s.State = d.overdue(svc.CreationTimestamp)
	}
	return s.withFix("Check that a load balancer controller runs and serves the Service's loadBalancerClass, or use a NodePort Service.")
}
