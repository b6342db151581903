package pods

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"sigs.k8s.io/yaml"

	"github.com/skiff-k8s/skiff/kubelet/cri"
)

// podOf builds a pod from the YAML of its spec. The first container gets the harness's defaults.
func podOf(t testing.TB, name, spec string) *corev1.Pod {
	t.Helper()
	return newPod(name, func(p *corev1.Pod) { must(t, yaml.UnmarshalStrict([]byte(spec), &p.Spec)) })
}

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func (h *harness) waitEvent(part string) {
	h.t.Helper()
	h.wait("event "+part, func() bool { return h.event(part) })
}

func waitsWith(text string) func(*corev1.Pod) bool {
	return func(p *corev1.Pod) bool {
		return slices.ContainsFunc(p.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool {
			return s.State.Waiting != nil && strings.Contains(s.State.Waiting.Message, text)
		})
	}
}

func TestUnsupportedFieldsKeepThePodPending(t *testing.T) {
	h := newHarness(t)
	h.configure = func(c *Config) { c.Runtime = func() cri.Conditions { return cri.Conditions{Runtime: true} } }
	h.start()
	for field, spec := range map[string]string{
		"spec.resourceClaims":      `resourceClaims: [{name: gpu, resourceClaimName: gpu}]`,
		"resources.claims":         `containers: [{resources: {claims: [{name: gpu}]}}]`,
		"volumeDevices":            `initContainers: [{name: i, image: "img:1", volumeDevices: [{name: v, devicePath: /dev/v}]}]`,
		"bindMountOptions":         `containers: [{volumeMounts: [{name: v, mountPath: /v, bindMountOptions: [noexec]}]}]`,
		"emptyDir.mode":            `volumes: [{name: v, emptyDir: {mode: 448}}]`,
		"grpc.mode":                `containers: [{livenessProbe: {grpc: {mode: TLS}}}]`,
		"httpGet.protocol":         `containers: [{lifecycle: {preStop: {httpGet: {protocol: HTTP2}}}}]`,
		"supplementalGroupsPolicy": `securityContext: {supplementalGroupsPolicy: Strict}`,
	} {
		h.create(podOf(t, field, spec))
		if p := h.waitPod(field, "the cause in the status", waitsWith(field)); p.Status.Phase != corev1.PodPending {
			t.Errorf("%s: phase %s", field, p.Status.Phase)
		}
		h.waitEvent(field + ": ")
		h.del(field, 30)
		h.wait("deletion", func() bool { return h.get(field) == nil })
	}
	if n := h.rt.Calls("RunPodSandbox"); n != 0 {
		t.Errorf("%d sandboxes were created", n)
	}
}

func TestFileOwnersAreUnsupported(t *testing.T) {
	for _, source := range []string{
		`secret: {defaultUser: 1}`, `configMap: {defaultUser: 1}`, `downwardAPI: {defaultUser: 1}`, `projected: {defaultUser: 1}`,
		`secret: {items: [{user: 1}]}`, `configMap: {items: [{user: 1}]}`, `downwardAPI: {items: [{user: 1}]}`,
		`projected: {sources: [{secret: {items: [{user: 1}]}}]}`, `projected: {sources: [{configMap: {items: [{user: 1}]}}]}`,
		`projected: {sources: [{downwardAPI: {items: [{user: 1}]}}]}`, `projected: {sources: [{serviceAccountToken: {user: 1}}]}`,
		`projected: {sources: [{clusterTrustBundle: {user: 1}}]}`, `projected: {sources: [{podCertificate: {user: 1}}]}`,
	} {
		err := unsupportedPod(&podOf(t, "p", `volumes: [{name: v, `+source+`}]`).Spec)
		if err == nil || !strings.Contains(err.Error(), `volume "v": user or defaultUser`) {
			t.Errorf("%s: %v", source, err)
		}
	}
}

func TestPullPolicies(t *testing.T) {
	h := newHarness(t)
	h.rt.Remote["app:1"], h.rt.Remote["data:1"] = true, true
	h.start()
	for name, spec := range map[string]string{
		"container": `containers: [{image: "app:1", imagePullPolicy: %s}]`,
		"volume":    `volumes: [{name: v, image: {reference: "data:1", pullPolicy: %s}}]`,
	} {
		h.create(podOf(t, name+"-never", fmt.Sprintf(spec, corev1.PullNever)))
		h.waitPod(name+"-never", "no pull", waitsWith("pull policy of Never"))
		h.create(podOf(t, name, fmt.Sprintf(spec, corev1.PullIfNotPresent)))
		h.waitPod(name, "ready", ready)
	}
}

func TestAdmission(t *testing.T) {
	for spec, want := range map[string]string{
		`os: {name: linux}`:               "",
		`os: {name: windows}`:             "PodOSNotSupported",
		`overhead: {cpu: 1}`:              "",
		`overhead: {cpu: 3}`:              "OutOfcpu",
		`resources: {requests: {cpu: 3}}`: "OutOfcpu",
		`containers: [{resources: {requests: {hugepages-2Mi: 2Mi}}}]`:               "OutOfhugepages-2Mi",
		`securityContext: {sysctls: [{name: kernel/shm_rmid_forced, value: "1"}]}`:  "",
		`securityContext: {sysctls: [{name: kernel/msgmax, value: "1"}]}`:           "SysctlForbidden",
		`securityContext: {sysctls: [{name: net.ipv4/tcp_syncookies, value: "1"}]}`: "SysctlForbidden",
	} {
		if got, _ := refuse(podOf(t, "p", spec), nil, corev1.ResourceList{"cpu": resource.MustParse("2")}, nil); got != want {
			t.Errorf("%s: reason %q, want %q", spec, got, want)
		}
	}
}

func TestReservedAnnotationsHaveNoEffect(t *testing.T) {
	h := newHarness(t)
	h.start()
	for _, key := range []string{sourceAnnotation, orphanAnnotation} {
		name := filepath.Base(key)
		h.create(newPod(name, func(p *corev1.Pod) { p.Annotations = map[string]string{key: "file"} }))
		h.waitPod(name, "ready", ready)
		if p := h.m.Find("ns", name, ""); p == nil || isStatic(p) {
			t.Errorf("%s hides the pod from eviction", key)
		}
	}
}

func TestOnlyPodsOfThisNodeRun(t *testing.T) {
	h := newHarness(t)
	h.start()
	h.create(podOf(t, "elsewhere", `nodeName: other`))
	h.create(newPod("here", nil))
	h.waitPod("here", "ready", ready)
	if n := len(h.m.Pods()); n != 1 {
		t.Errorf("the node has %d pods", n)
	}
}

func TestServiceLinks(t *testing.T) {
	h := newHarness(t)
	_, err := h.client.CoreV1().Services("ns").Create(t.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "db"}, Spec: corev1.ServiceSpec{ClusterIP: "10.96.0.7", Ports: []corev1.ServicePort{{Port: 1}}},
	}, metav1.CreateOptions{})
	must(t, err)
	h.start()
	for _, enabled := range []bool{true, false} {
		name := fmt.Sprint("links-", enabled)
		h.create(podOf(t, name, fmt.Sprintf(`{enableServiceLinks: %v, containers: [{name: %s}]}`, enabled, name)))
		h.waitPod(name, "ready", ready)
		if env := h.rt.Containers(name)[0].Config.Envs; (len(env) > 0) != enabled {
			t.Errorf("enableServiceLinks %v: %v", enabled, env)
		}
	}
}

func TestRuntimeClassSelectsTheHandler(t *testing.T) {
	h := newHarness(t)
	must(t, h.client.Tracker().Add(&nodev1.RuntimeClass{ObjectMeta: metav1.ObjectMeta{Name: "safe"}, Handler: "runsc"}))
	h.rt.Fail = func(_ string, req any) error {
		if r, ok := req.(*runtimeapi.RunPodSandboxRequest); ok {
			return fmt.Errorf("unknown handler %q", r.RuntimeHandler)
		}
		return nil
	}
	h.start()
	h.create(podOf(t, "p", `runtimeClassName: safe`))
	h.waitEvent(`FailedCreatePodSandBox Failed to create pod sandbox: unknown handler "runsc"`)
}

func TestEphemeralContainerTarget(t *testing.T) {
	h := newHarness(t)
	h.start()
	h.create(podOf(t, "p", `ephemeralContainers: [{name: debug, image: "img:1", imagePullPolicy: Never, targetContainerName: c}]`))
	h.wait("the ephemeral container", func() bool { return len(h.rt.Containers("debug")) > 0 })
	ns := h.rt.Containers("debug")[0].Config.Linux.SecurityContext.NamespaceOptions
	if ns.Pid != runtimeapi.NamespaceMode_TARGET || ns.TargetId != h.rt.Containers("c")[0].ID {
		t.Errorf("namespaces %v", ns)
	}
}

func TestRecursiveReadOnlyStatus(t *testing.T) {
	p := podOf(t, "p", `containers: [{volumeMounts: [{name: v, readOnly: true, recursiveReadOnly: IfPossible}]}]`)
	for supported, want := range map[bool]corev1.RecursiveReadOnlyMode{true: "Enabled", false: "Disabled"} {
		if got := *volumeMounts(&p.Spec.Containers[0], supported)[0].RecursiveReadOnly; got != want {
			t.Errorf("runtime support %v: %s, want %s", supported, got, want)
		}
	}
}
