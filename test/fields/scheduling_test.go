package fields

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/yaml"

	"github.com/skiff-k8s/skiff/api"
	"github.com/skiff-k8s/skiff/api/core"
	"github.com/skiff-k8s/skiff/scheduler"
)

// create returns a pod as the API server would store it, and any validation error.
func create(t *testing.T, metadata, spec string) (*corev1.Pod, error) {
	t.Helper()
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i"}}}}
	if err := yaml.UnmarshalStrict([]byte(`{metadata: {`+metadata+`}, spec: {`+spec+`}}`), pod); err != nil {
		t.Fatal(err)
	}
	pod.UID = types.UID(pod.Name)
	all := core.Resources()
	pods := all[slices.IndexFunc(all, func(r *api.Resource) bool { return r.Plural == "pods" })]
	pods.Default(pod)
	pods.PrepareCreate(t.Context(), pod)
	return pod, pods.Validate(t.Context(), pod).ToAggregate()
}

// schedule returns the node for a pod labeled app=web, rev=1 in namespace ns, or "" if none fits.
// Node a runs revision 1 and node b revision 2. Node c is tainted. Node b also runs a database in
// another namespace.
func schedule(t *testing.T, spec string) string {
	objects := []runtime.Object{
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "ns"}},
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "other", Labels: map[string]string{"team": "data"}}},
	}
	for _, name := range []string{"a", "b", "c"} {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"host": name}}}
		node.Status.Allocatable = corev1.ResourceList{corev1.ResourcePods: resource.MustParse("10")}
		if name == "c" {
			node.Spec.Taints = []corev1.Taint{{Key: "k", Value: "v", Effect: corev1.TaintEffectNoSchedule}}
		}
		objects = append(objects, node)
	}
	for metadata, spec := range map[string]string{
		`name: one, namespace: ns, labels: {app: web, rev: "1"}`: `nodeName: a`,
		`name: two, namespace: ns, labels: {app: web, rev: "2"}`: `nodeName: b`,
		`name: db, namespace: other, labels: {app: db}`:          `nodeName: b`,
		`name: new, namespace: ns, labels: {app: web, rev: "1"}`: spec,
	} {
		pod, err := create(t, metadata, spec)
		if err != nil {
			t.Fatal(err)
		}
		objects = append(objects, pod)
	}
	client := fake.NewClientset(objects...)
	bound := make(chan string, 1)
	client.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		binding := a.(clienttesting.CreateAction).GetObject().(*corev1.Binding)
		bound <- binding.Target.Name
		return true, binding, nil
	})
	factory := informers.NewSharedInformerFactory(client, 0)
	s, err := scheduler.New(scheduler.Config{Client: client, Informers: factory, Events: events.NewFakeRecorder(100), Logger: slog.New(slog.DiscardHandler), Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // simulated time
	defer factory.Shutdown()
	defer cancel()
	factory.Start(ctx.Done())
	if err := s.Run(ctx); err != nil {
		t.Fatal(err)
	}
	close(bound)
	return <-bound
}

func TestSchedulingFields(t *testing.T) {
	const (
		web  = `topologyKey: host, labelSelector: {matchLabels: {app: web}}`
		db   = `topologyKey: host, labelSelector: {matchLabels: {app: db}}`
		notB = `, affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: host, operator: NotIn, values: [b]}]}]}}}`
		onA  = `, nodeSelector: {host: a}`
	)
	require := func(kind, term string) string {
		return `affinity: {` + kind + `: {requiredDuringSchedulingIgnoredDuringExecution: [{` + term + `}]}}`
	}
	prefer := func(kind string, weightA, weightB int) string {
		a, b := `podAffinityTerm: {`+web+`, matchLabelKeys: [rev]}`, `podAffinityTerm: {`+web+`, mismatchLabelKeys: [rev]}`
		if kind == "nodeAffinity" {
			a, b = `preference: {matchExpressions: [{key: host, operator: In, values: [a]}]}`, `preference: {matchExpressions: [{key: host, operator: In, values: [b]}]}`
		}
		return fmt.Sprintf(`affinity: {%s: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: %d, %s}, {weight: %d, %s}]}}`, kind, weightA, a, weightB, b)
	}
	spread := func(options string) string {
		return `topologySpreadConstraints: [{whenUnsatisfiable: DoNotSchedule, ` + web + `, ` + options + `}]`
	}
	tolerate := func(toleration string) string { return `nodeSelector: {host: c}, tolerations: [{` + toleration + `}]` }
	for _, tc := range []struct{ spec, want string }{
		{prefer("nodeAffinity", 90, 10), "a"},
		{prefer("nodeAffinity", 10, 90), "b"},
		{prefer("podAffinity", 90, 10), "a"},
		{prefer("podAffinity", 10, 90), "b"},
		{prefer("podAntiAffinity", 90, 10), "b"},
		{prefer("podAntiAffinity", 10, 90), "a"},
		{require("podAffinity", db), ""},
		{require("podAffinity", db+`, namespaces: [other]`), "b"},
		{require("podAffinity", db+`, namespaceSelector: {matchLabels: {team: data}}`), "b"},
		{require("podAntiAffinity", web), ""},
		{require("podAntiAffinity", web+`, matchLabelKeys: [rev]`), "b"},
		{require("podAntiAffinity", web+`, mismatchLabelKeys: [rev]`), "a"},
		{spread(`maxSkew: 1`) + notB, ""},
		{spread(`maxSkew: 2`) + notB, "a"},
		{spread(`maxSkew: 1, nodeTaintsPolicy: Honor`) + notB, "a"},
		{spread(`maxSkew: 1, matchLabelKeys: [rev]`), "b"},
		{spread(`maxSkew: 1`) + onA, "a"},
		{spread(`maxSkew: 1, nodeAffinityPolicy: Ignore`) + onA, ""},
		{spread(`maxSkew: 1, minDomains: 2`) + onA, ""},
		{tolerate(`key: k, value: v, effect: NoSchedule`), "c"},
		{tolerate(`key: k, operator: Exists`), "c"},
		{tolerate(`key: other, value: v`), ""},
		{tolerate(`key: k, value: other`), ""},
		{tolerate(`key: k, value: v, effect: NoExecute`), ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := schedule(t, tc.spec); got != tc.want {
				t.Errorf("%s: node %q, want %q", tc.spec, got, tc.want)
			}
		})
	}
}

func TestFieldsThatOnlyTheAPIServerReads(t *testing.T) {
	const metadata = `name: p, namespace: ns`
	pod, err := create(t, metadata, `schedulingGroup: {podGroupName: g}, evictionResponders: [{name: example.com/r}]`)
	if err != nil || pod.Spec.SchedulingGroup != nil || pod.Spec.EvictionResponders != nil {
		t.Errorf("fields of disabled feature gates were not dropped: %+v, %v", pod.Spec, err)
	}
	for version, valid := range map[string]bool{"v1": true, "v2": false} {
		_, err := create(t, metadata, `containers: [{env: [{name: A, valueFrom: {fieldRef: {fieldPath: metadata.name, apiVersion: `+version+`}}}]}]`)
		if (err == nil) != valid {
			t.Errorf("fieldRef.apiVersion %s: %v", version, err)
		}
	}
}
