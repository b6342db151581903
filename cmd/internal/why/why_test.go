package why

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/kubernetes/scheme"
	clienttesting "k8s.io/client-go/testing"
)

// Objects in these tests are an hour old, unless they have a timestamp.
var testNow = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

const (
	readyNode = `kind: Node, metadata: {name: node}, status: {conditions: [{type: Ready, status: "True"}]}`
	creating  = `containerStatuses: [{name: c, state: {waiting: {reason: ContainerCreating}}}]`
	ready     = `conditions: [{type: Ready, status: "True"}], `
	running   = `state: {running: {startedAt: "2030-01-01T11:59:55Z"}}`
	selects   = `selector: {matchLabels: {app: a}}`
)

func testPod(name, container, status string) string {
	return `kind: Pod, metadata: {name: ` + name + `, labels: {app: a}, ownerReferences: [{uid: owner, controller: true}]},
		spec: {nodeName: node, restartPolicy: Always, containers: [{name: c, image: img, ` + container + `}]}, status: {` + status + `}`
}

func testEvent(second int, eventType, reason, message string) string {
	return fmt.Sprintf(`kind: Event, metadata: {name: e%d}, lastTimestamp: "2030-01-01T11:59:%02[1]dZ", type: %s, reason: %s, message: %q,
		involvedObject: {fieldPath: "spec.containers{c}"}`, second, eventType, reason, message)
}

func testCluster(t *testing.T, objects ...string) *fake.Clientset {
	t.Helper()
	client := fake.NewClientset()
	for _, text := range append(objects, readyNode) {
		if !strings.HasPrefix(text, "apiVersion") {
			text = "apiVersion: v1, " + text
		}
		obj, gvk, err := scheme.Codecs.UniversalDeserializer().Decode([]byte("---\n{"+text+"}"), nil, nil)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		meta := obj.(metav1.Object)
		if !slices.Contains([]string{"Node", "Namespace", "StorageClass"}, gvk.Kind) {
			meta.SetNamespace("ns")
		}
		if meta.GetCreationTimestamp().Time.IsZero() {
			meta.SetCreationTimestamp(metav1.NewTime(testNow.Add(-time.Hour)))
		}
		if err := client.Tracker().Add(obj); err != nil {
			t.Fatal(err)
		}
	}
	return client
}

func mustDiagnose(t *testing.T, client *fake.Clientset, kind string) *Object {
	t.Helper()
	o, err := Diagnose(APIReader(t.Context(), client, nil, "ns"), Target{kind, "ns", "a"}, testNow)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// scenarios are states that need other components, or more time, than the end-to-end test has.
var scenarios = []struct {
	name, kind string
	state      State
	want       string
	objects    []string
}{
	{"cause of a back-off only in an event", "pod", Blocked, "Correct the image name", []string{
		testPod("a", "", `containerStatuses: [{name: c, state: {waiting: {reason: ImagePullBackOff, message: Back-off pulling image}}}]`),
		testEvent(1, "Warning", "Failed", `Failed to pull image "img": rpc error: code = NotFound desc = img: not found`)}},
	{"attach error behind a timeout", "pod", Blocked, "Recreate strategy", []string{testPod("a", "", creating),
		testEvent(1, "Warning", "FailedAttachVolume", `Multi-Attach error for volume "v"`),
		testEvent(2, "Warning", "FailedMount", "Unable to attach or mount volumes: timed out waiting for the condition")}},
	{"resolved mount failure", "pod", Waiting, "pulling img", []string{testPod("a", "", creating),
		testEvent(1, "Warning", "FailedMount", `secret "s" not found`), testEvent(2, "Normal", "Pulling", `Pulling image "img"`)}},
	{"no pod addresses", "pod", Blocked, "pod CIDR", []string{testPod("a", "", creating),
		testEvent(1, "Warning", "FailedCreatePodSandBox", "failed to setup network: no IP addresses available in range set")}},
	{"evicted", "pod", Blocked, "low on memory", []string{testPod("a", "", "phase: Failed, reason: Evicted, message: low on memory")}},
	{"ready between crashes", "pod", Blocked, "--previous", []string{testPod("a", "", ready+`containerStatuses: [{name: c, ready: true, restartCount: 4, `+running+`,
		lastState: {terminated: {exitCode: 1, startedAt: "2030-01-01T11:58:00Z", finishedAt: "2030-01-01T11:58:20Z"}}}]`)}},
	{"restarted after a long run", "pod", OK, "restarts: 4", []string{testPod("a", "", ready+`containerStatuses: [{name: c, ready: true, restartCount: 4, `+running+`,
		lastState: {terminated: {exitCode: 1, startedAt: "2030-01-01T11:00:00Z", finishedAt: "2030-01-01T11:58:20Z"}}}]`)}},
	{"startup probe within its budget", "pod", Waiting, "startup probe", []string{
		testPod("a", "startupProbe: {periodSeconds: 10, failureThreshold: 30}", `containerStatuses: [{name: c, `+running+`}]`)}},
	{"no scheduler", "pod", Blocked, `scheduler "other"`, []string{`kind: Pod, metadata: {name: a}, spec: {schedulerName: other}`}},
	{"just created", "pod", Waiting, "scheduling", []string{`kind: Pod, metadata: {name: a, creationTimestamp: "2030-01-01T11:59:59Z"}`}},
	{"selected node is cordoned", "pod", Blocked, "Uncordon", []string{`kind: Node, metadata: {name: b, labels: {k: v}}, spec: {unschedulable: true}`,
		`kind: Pod, metadata: {name: a}, spec: {nodeSelector: {k: v}}, status: {conditions: [{type: PodScheduled, status: "False",
		message: "1 node(s) didn't match Pod's node affinity/selector, 1 node(s) had untolerated taint(s), 1 node(s) were unschedulable."}]}`}},
	{"grace period over", "pod", Blocked, "has not removed", []string{testPod(`a, deletionTimestamp: "2030-01-01T11:30:00Z", deletionGracePeriodSeconds: 30`, "", "")}},
	{"owner chain", "pod", OK, "ReplicaSet r of Deployment d", []string{
		`kind: Pod, metadata: {name: a, ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: r, controller: true}]}, status: {phase: Succeeded}`,
		`apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: r, ownerReferences: [{kind: Deployment, name: d, controller: true}]}`}},
	{"no controller manager", "deploy", Blocked, "kube-controller-manager", []string{`apiVersion: apps/v1, kind: Deployment, metadata: {name: a, generation: 1}`}},
	{"progress deadline", "deploy", Blocked, "rollout undo", []string{
		`apiVersion: apps/v1, kind: Deployment, metadata: {name: a}, spec: {` + selects + `}, status: {conditions: [{type: Progressing, status: "False"}]}`}},
	{"replaced pod is ignored", "rs", OK, "Pod b", []string{`apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: a, uid: owner}, spec: {` + selects + `}`,
		testPod("a", "", "phase: Failed, reason: Evicted"), testPod("b", "", ready+`containerStatuses: [{name: c, ready: true, `+running+`}]`)}},
	{"broken pod of an old revision", "sts", Blocked, "delete pod a-0", []string{
		`apiVersion: apps/v1, kind: StatefulSet, metadata: {name: a, uid: owner}, spec: {` + selects + `}, status: {updateRevision: new}`,
		testPod("a-0", "", `containerStatuses: [{name: c, state: {waiting: {reason: ErrImagePull}}}]`)}},
	{"no load balancer", "svc", Blocked, "Blocked at address", []string{`kind: Service, metadata: {name: a}, spec: {type: LoadBalancer}`,
		`apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: a, labels: {kubernetes.io/service-name: a}}, endpoints: [{addresses: [192.0.2.1]}]`}},
	{"no workload", "svc", Blocked, "Blocked at selector", []string{`kind: Service, metadata: {name: a}, spec: {selector: {app: a}}`}},
	{"no provisioner", "pvc", Blocked, "provisioner csi.example.com", []string{`kind: PersistentVolumeClaim, metadata: {name: a}, spec: {storageClassName: s}`,
		`apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: s}, provisioner: csi.example.com`, testEvent(1, "Normal", "ExternalProvisioning", "")}},
	{"aggregated API is down", "ns", Blocked, "get apiservices", []string{`kind: Namespace, metadata: {name: a, deletionTimestamp: "2030-01-01T11:30:00Z"},
		spec: {finalizers: [kubernetes]}, status: {conditions: [{type: NamespaceDeletionDiscoveryFailure, status: "True"}]}`}},
}

func TestScenarios(t *testing.T) {
	for _, s := range scenarios {
		if o := mustDiagnose(t, testCluster(t, s.objects...), s.kind); o.State() != s.state || !strings.Contains(o.String(), s.want) {
			t.Errorf("%s: want %s with %q, got\n%s", s.name, s.state, s.want, o)
		}
	}
}

func TestEveryFailedReadIsReported(t *testing.T) {
	for _, s := range scenarios {
		client := testCluster(t, s.objects...)
		mustDiagnose(t, client, s.kind)
		for _, read := range client.Actions()[1:] {
			if read.GetSubresource() == "log" {
				continue // a reactor for pods would fail the read of the target too
			}
			client := testCluster(t, s.objects...)
			client.PrependReactor(read.GetVerb(), read.GetResource().Resource, func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, errors.New("injected failure")
			})
			if o := mustDiagnose(t, client, s.kind); o.State() < Unknown || !strings.Contains(o.String(), "injected failure") {
				t.Errorf("%s: failed read of %s is not reported:\n%s", s.name, read.GetResource().Resource, o)
			}
		}
	}
}

func TestThousandPods(t *testing.T) {
	objects := []string{`apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: a, uid: owner}, spec: {replicas: 1000, ` + selects + `}`,
		testPod("z", "", `containerStatuses: [{name: c, state: {terminated: {reason: OOMKilled, exitCode: 137}}}]`)}
	for i := range 999 {
		objects = append(objects, testPod(fmt.Sprint("p", i), "", creating))
	}
	client := testCluster(t, objects...)
	out := mustDiagnose(t, client, "rs").String()
	if strings.Count(out, "\n") > 20 || !strings.Contains(out, "and 998 similar") || !strings.Contains(out, "Blocked at start (Pod z)") {
		t.Errorf("want a short report that finds the one blocked pod, got\n%s", out)
	}
	if n := len(client.Actions()); n > 50 {
		t.Errorf("made %d requests", n)
	}
}

func TestClusterTextIsEscapedAndBounded(t *testing.T) {
	text := "\x1b]0;title\a\r\u009b2J\x9b\u202e\u2028\nHealthy.\n" + strings.Repeat("x", 1<<20) + "cause"
	out := (&Object{Kind: text, Name: text, Summary: text, Steps: []Step{{State: Blocked, Text: text, Details: []string{text}, Fix: text}}}).String()
	if strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }) || strings.IndexByte(out, 0x9b) >= 0 ||
		strings.Count(out, "\n") != 6 || len(out) > 5000 || !strings.Contains(out, "cause") {
		t.Errorf("got %.6000q", out)
	}
}

func TestCommandsAreQuoted(t *testing.T) {
	d := diagnosis{namespace: "ns", kubectlFlags: []string{"--context=a b"}}
	if got, want := d.kubectl("edit", "roles/it's$(x)"), `kubectl '--context=a b' -n ns edit 'roles/it'\''s$(x)'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestParseTarget(t *testing.T) {
	for args, want := range map[string]string{"deploy/a": "Deployment", "Deployments.v1.apps a": "Deployment", "job.batch/a.b": "Job", "po a": "Pod",
		"": "", "a": "", "pod/": "", "pod/..": "", "pod/a pod/b": "", "services.serving.knative.dev/a": ""} {
		if got, err := ParseTarget(strings.Fields(args)); got.Kind != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %v, %v; want kind %q", args, got, err, want)
		}
	}
}

func TestFixes(t *testing.T) {
	for _, rules := range [][]rule{createFixes, schedulingFixes, mountFixes, sandboxFixes, pullFixes, startFixes, probeFixes} {
		if got := fixFor(rules, "unfamiliar"); got != rules[len(rules)-1].fix {
			t.Errorf("an unfamiliar message got the specific fix %q", got)
		}
	}
	for message, want := range map[string]string{
		"pull access denied, repository does not exist or may require authorization":       "credentials",
		"no match for platform in manifest: not found":                                     "architecture",
		"429 Too Many Requests - Server message: toomanyrequests":                          "rate limiting",
		"tls: failed to verify certificate: x509: certificate signed by unknown authority": "trust",
		"dial tcp: lookup registry.example.com: no such host":                              "DNS",
		"http: server gave HTTP response to HTTPS client":                                  "allow HTTP",
	} {
		if got := fixFor(pullFixes, "ErrImagePull: "+message); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q in it", message, got, want)
		}
	}
}
