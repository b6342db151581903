package property

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/authentication/user"

	"github.com/skiff-k8s/skiff/api"
)

const tableType = "application/json;as=Table;g=meta.k8s.io;v=v1"

// surroundings are the objects that the examples refer to.
const surroundings = `
- {apiVersion: v1, kind: Node, metadata: {name: node-0, labels: {kubernetes.io/hostname: node-0, topology.kubernetes.io/zone: "0"}},
   status: &ready {allocatable: {cpu: 2, memory: 8Gi, ephemeral-storage: 8Gi, pods: 110}, conditions: [{type: Ready, status: "True"}]}}
- {apiVersion: v1, kind: Node, metadata: {name: node-1, labels: {kubernetes.io/hostname: node-1, topology.kubernetes.io/zone: "1"}}, status: *ready}
- {apiVersion: apps/v1, kind: Deployment, metadata: &web {name: web}, spec: {replicas: 2, selector: {matchLabels: &labels {app: web, set: web}},
   template: {metadata: {labels: *labels}, spec: {containers: &containers [{name: c, image: "img:1", resources: {requests: {cpu: 10m}}}]}}}}
- {apiVersion: v1, kind: Pod, metadata: {name: unscheduled}, spec: {schedulerName: absent, containers: *containers}}
- {apiVersion: v1, kind: Service, metadata: *web, spec: {selector: {app: web}, ports: [{port: 80}]}}
- {apiVersion: v1, kind: Service, metadata: {name: manual}, spec: {ports: [{port: 80}]}}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: *web, provisioner: skiff.dev/local-path, volumeBindingMode: WaitForFirstConsumer}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: *web, spec: {storageClassName: web, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}}}
- {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: *web, spec: {paramKind: {apiVersion: v1, kind: ConfigMap},
   validations: [{expression: "true"}], matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}]}}}
- {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: *web, spec: {policyName: a, validationActions: [Warn]}}
- {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, metadata: *web, spec: {policyName: a}}
`

// gatekeepers can legitimately block other objects, so they are removed before the next one is created.
var gatekeepers = []string{"LimitRange", "ResourceQuota", "FlowSchema", "PriorityLevelConfiguration", "Node",
	"ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding", "MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"}

// dependents are the kinds that controllers create for a kind.
var dependents = map[string][]string{
	"Deployment": {"ReplicaSet", "Pod"}, "ReplicaSet": {"Pod"}, "ReplicationController": {"Pod"}, "Job": {"Pod"}, "CronJob": {"Job"},
	"StatefulSet": {"ControllerRevision", "PersistentVolumeClaim", "Pod"}, "DaemonSet": {"ControllerRevision", "Pod"}, "Service": {"EndpointSlice"},
}

// TestPropertyControlPlane creates, updates and deletes a variation of every example under the real API
// server, scheduler and controllers.
func TestPropertyControlPlane(t *testing.T) {
	t.Parallel()
	Run(t, inControlPlane(t, func(c *cluster) {
		examples := c.Examples()
		c.Shuffle(len(examples), func(i, j int) { examples[i], examples[j] = examples[j], examples[i] })
		accepted := map[*api.Resource]bool{}
		var live []api.Object
		for _, example := range examples {
			c.NextStream()
			obj, res := c.createVariation(example), c.resource(example)
			accepted[res] = true
			if res.StoragePath == "" {
				continue
			}
			c.exercise(obj)
			if slices.Contains(gatekeepers, res.Kind) {
				c.tryOrdinaryRequests()
				c.remove(obj)
			} else if live = append(live, obj); len(live) > 3 {
				c.Delete(live[0], "propagationPolicy="+Pick(c.Generator, []string{"Foreground", "Background", "Background", "Orphan"}))
				c.settle(time.Second)
				c.remove(live[0])
				live = live[1:]
			}
		}
		for _, obj := range live {
			c.remove(obj)
		}
		for gvk, res := range c.resources {
			if !accepted[res] && (res.Verbs == nil || slices.Contains(res.Verbs, "create")) {
				c.round.Failf("no %s was accepted: add one to examples.yaml", gvk)
			}
		}
	}))
}

// TestPropertyExtremeNumbers leaves nothing to chance: each number takes its highest and lowest valid value.
func TestPropertyExtremeNumbers(t *testing.T) {
	t.Parallel()
	Once(t, inControlPlane(t, func(c *cluster) {
		for _, example := range c.Examples() {
			for _, obj := range c.Extremes(example) {
				if c.Create(obj) != nil {
					continue
				}
				c.SetStatus(obj)
				c.settle(time.Second)
				switch kind := c.resource(obj).Kind; {
				case slices.Contains(gatekeepers, kind):
					c.tryOrdinaryRequests()
				case kind == "CronJob" || kind == "HorizontalPodAutoscaler":
					c.settle(time.Minute)
				case dependents[kind] != nil:
					c.roll(obj)
				}
				c.remove(obj)
			}
		}
	}))
}

// inControlPlane runs f in virtual time and then checks that the control plane still works.
func inControlPlane(t *testing.T, f func(*cluster)) func(*Round) {
	return func(r *Round) {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Hour) }) // lets sleeping goroutines exit
			c := startAPIServer(t, r)
			c.startControllers()
			time.Sleep(time.Second)
			for _, obj := range c.Parse(surroundings) {
				r.Must(c.Create(obj))
			}
			c.settle(time.Second)
			f(c)
			c.checkProgress()
		})
	}
}

// checkProgress requires that a new Deployment becomes available.
func (c *cluster) checkProgress() {
	for _, obj := range c.Parse(surroundings) {
		if c.resource(obj).Kind != "Node" {
			c.remove(obj)
		}
	}
	for _, kind := range []string{"Job", "ReplicaSet", "Pod"} { // orphans may fill the nodes
		for _, obj := range c.list(kind) {
			c.remove(obj)
		}
	}
	canary := clone(c.Examples("Deployment")[0])
	canary.SetName("canary")
	c.round.Must(c.Create(canary))
	for range 20 {
		c.settle(10 * time.Second)
		if must(c.admin.AppsV1().Deployments(canary.GetNamespace()).Get(c.t.Context(), canary.GetName(), metav1.GetOptions{})).Status.AvailableReplicas > 0 {
			return
		}
	}
	c.round.Failf("stall: a new Deployment did not become available; pods: %s", must(json.Marshal(c.list("Pod"))))
}

func (c *cluster) createVariation(example api.Object) api.Object {
	var err error
	for range 50 {
		obj := c.New(example)
		if err = c.Create(obj); err == nil {
			return obj
		}
	}
	// An earlier variation may have taken the example's name or address.
	if c.Get(example) == nil {
		c.round.Failf("the server accepted no variation of an example: %v", err)
	}
	return example
}

// exercise updates an object through all of its endpoints, and the objects that controllers created for it.
func (c *cluster) exercise(obj api.Object) {
	res := c.resource(obj)
	c.SetStatus(obj)
	c.settle(time.Second)
	for _, s := range res.Subresources {
		c.Vary(obj, s.Name)
		c.settle(time.Second)
	}
	if dependents[res.Kind] != nil {
		c.roll(obj)
		c.settle(time.Minute)
	}
	for _, kind := range dependents[res.Kind] {
		for _, dependent := range c.list(kind) {
			if owners := dependent.GetOwnerReferences(); len(owners) > 0 && owners[0].Name == obj.GetName() {
				c.Vary(dependent, "")
				c.Vary(dependent, "status")
				c.settle(time.Second)
				break
			}
		}
	}
	c.Vary(obj, "")
	c.settle(20 * time.Second)
	for _, accept := range []string{jsonType, tableType} {
		_, err := c.request(http.MethodGet, c.collection(obj), "", accept, nil)
		c.round.Must(err)
	}
}

// roll starts a rollout if obj has a pod template that may change.
func (c *cluster) roll(obj api.Object) {
	_, _ = c.request(http.MethodPatch, c.path(obj), string(types.MergePatchType), jsonType, []byte(`{"spec":{"template":{"metadata":{"annotations":{"rolled":"1"}}}}}`))
	c.settle(time.Second)
}

// tryOrdinaryRequests passes through admission, flow control and RBAC, any of which may reject.
func (c *cluster) tryOrdinaryRequests() {
	pod := c.New(c.Examples("Pod")[0])
	_ = c.send(http.MethodPost, c.collection(pod)+"?dryRun=All", pod)
	ordinary := Client{c.Generator, c.server.Transport(&user.DefaultInfo{Name: "a", Groups: []string{user.AllAuthenticated}})}
	ordinary.Get(pod)
}

func (c *cluster) list(kind string) []api.Object {
	like := c.Examples(kind)[0]
	text, err := c.request(http.MethodGet, c.collection(like), "", jsonType, nil)
	c.round.Must(err)
	var list metav1.List
	c.round.Must(json.Unmarshal(text, &list))
	var out []api.Object
	for _, item := range list.Items {
		out = append(out, c.decode(like, item.Raw))
	}
	return out
}

func (c *cluster) remove(obj api.Object) {
	c.Purge(obj)
	c.settle(time.Second)
}

// settle lets the components react, acts as the kubelets once, and lets virtual time pass.
func (c *cluster) settle(d time.Duration) {
	c.budget.renew()
	synctest.Wait()
	for _, pod := range c.pods(c.t.Context()) {
		c.advance(pod)
	}
	if now := time.Now(); !now.Truncate(time.Minute).Equal(now.Add(d).Truncate(time.Minute)) {
		beat := fmt.Appendf(nil, `{"status":{"conditions":[{"type":"Ready","status":"True","lastHeartbeatTime":%q}]}}`, now.Format(time.RFC3339))
		for _, node := range []string{"node-0", "node-1"} {
			_, _ = c.admin.CoreV1().Nodes().PatchStatus(c.t.Context(), node, beat) // a generated policy may reject it
		}
	}
	time.Sleep(d)
	synctest.Wait()
	c.round.Check()
}

// advance moves a bound pod to its next phase. A write that fails is repeated by the next call.
func (c *cluster) advance(pod *corev1.Pod) {
	client, now := c.admin.CoreV1().Pods(pod.Namespace), metav1.Now()
	phase, ready := corev1.PodRunning, corev1.ConditionTrue
	var state corev1.ContainerState
	switch {
	case pod.Spec.NodeName == "":
		return
	case pod.DeletionTimestamp != nil:
		_ = client.Delete(c.t.Context(), pod.Name, *metav1.NewDeleteOptions(0))
		return
	case pod.Status.Phase == corev1.PodPending:
		state.Running = &corev1.ContainerStateRunning{StartedAt: now}
	case pod.Status.Phase == corev1.PodRunning && pod.Spec.RestartPolicy == corev1.RestartPolicyNever:
		state.Terminated = &corev1.ContainerStateTerminated{ExitCode: int32(now.Unix() % 3), FinishedAt: now}
		phase, ready = corev1.PodFailed, corev1.ConditionFalse
		if state.Terminated.ExitCode == 0 {
			phase = corev1.PodSucceeded
		}
	default:
		return
	}
	pod = pod.DeepCopy()
	pod.Status = corev1.PodStatus{Phase: phase, QOSClass: pod.Status.QOSClass, StartTime: &now, PodIP: "198.51.100.1",
		Conditions:        []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, LastTransitionTime: now}},
		ContainerStatuses: []corev1.ContainerStatus{{Name: pod.Spec.Containers[0].Name, State: state}}}
	_, _ = client.UpdateStatus(c.t.Context(), pod, metav1.UpdateOptions{})
}
