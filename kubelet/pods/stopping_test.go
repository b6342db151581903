package pods

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	authv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/skiff-k8s/skiff/kubelet/internal/fakecri"
)

const execProbe = `{exec: {command: [probe]}, periodSeconds: 1, timeoutSeconds: 600, successThreshold: 1, failureThreshold: 1}`

func TestTerminatingPodIsServed(t *testing.T) {
	for name, tc := range map[string]struct {
		lifecycle string
		restart   bool
	}{
		"after SIGTERM":           {`{}`, false},
		"during preStop":          {`{preStop: {sleep: {seconds: 9223372036854775807}}}`, false},
		"after a kubelet restart": {`{}`, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t)
			var exitCode, tokens atomic.Int32
			h.rt.RunExec = func(*fakecri.Container, []string) (string, int32, error) { return "", exitCode.Load(), nil }
			h.rt.Started = func(c *fakecri.Container) { h.rt.Set(func() { c.IgnoreTerm = c.Name == "c" && tc.lifecycle == `{}` }) }
			h.client.PrependReactor("create", "serviceaccounts", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, &authv1.TokenRequest{Status: authv1.TokenRequestStatus{Token: fmt.Sprint(tokens.Add(1))}}, nil
			})
			h.start()
			h.create(podOf(t, "p", `
containers:
- {name: c, startupProbe: `+execProbe+`, readinessProbe: `+execProbe+`, lifecycle: `+tc.lifecycle+`, volumeMounts: [{name: v, mountPath: /v}]}
- {name: quick, image: "img:1", imagePullPolicy: Never}
serviceAccountName: default
volumes:
- {name: v, projected: {sources: [{configMap: {name: cm, optional: true}}, {serviceAccountToken: {path: token, expirationSeconds: 1}}]}}`))
			h.waitPod("p", "ready", ready)
			h.del("p", math.MaxInt64)
			p := h.waitPod("p", "the first exit", func(p *corev1.Pod) bool { return find(p.Status.ContainerStatuses, "quick").State.Terminated != nil })
			if st := find(p.Status.ContainerStatuses, "c"); !st.Ready || !*st.Started || p.Status.Phase != corev1.PodRunning {
				t.Errorf("deletion changed a running container's status: %+v", p.Status)
			}
			if tc.restart {
				h.stop()
				h.start()
			}
			for _, code := range []int32{1, 0} {
				exitCode.Store(code)
				h.waitPod("p", "the probe's result", func(p *corev1.Pod) bool { return find(p.Status.ContainerStatuses, "c").Ready == (code == 0) })
			}

			read := func(name string) string {
				raw, _ := os.ReadFile(filepath.Join(h.dir, "kubelet/pods/uid-p/volumes/kubernetes.io~projected/v", name))
				return string(raw)
			}
			_, err := h.client.CoreV1().ConfigMaps("ns").Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "cm"}, Data: map[string]string{"key": "new"}}, metav1.CreateOptions{})
			must(t, err)
			h.wait("the ConfigMap in the volume", func() bool { return read("key") == "new" })
			old := read("token")
			h.wait("a new token", func() bool { return read("token") != old })

			h.rt.Exit(h.rt.Containers("c")[0], 0, "")
			h.wait("deletion", func() bool { return h.get("p") == nil })
		})
	}
}

func TestGracePeriods(t *testing.T) {
	for spec, want := range map[string]int64{
		`{terminationGracePeriodSeconds: 77, containers: [{livenessProbe: {exec: {command: [x]}}}]}`: 77,
		`{containers: [{livenessProbe: {exec: {command: [x]}, terminationGracePeriodSeconds: 5}}]}`:  5,
	} {
		h := newHarness(t)
		var got atomic.Int64
		h.rt.RunExec = func(*fakecri.Container, []string) (string, int32, error) { return "", 1, nil }
		h.rt.Fail = func(_ string, req any) error {
			if r, ok := req.(*runtimeapi.StopContainerRequest); ok {
				got.Store(r.Timeout)
			}
			return nil
		}
		h.start()
		h.create(podOf(t, "p", spec))
		h.wait(fmt.Sprint("a stop with timeout ", want), func() bool { return got.Load() == want })
		h.stop()
	}
}
