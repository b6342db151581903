package pods

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/skiff-k8s/skiff/kubelet/internal/fakecri"
)

func TestPodIsNotReadyDuringPostStart(t *testing.T) {
	h := newHarness(t)
	h.start()
	h.rt.Set(func() {
		h.rt.RunExec = func(*fakecri.Container, []string) (string, int32, error) {
			if ready(h.m.Find("ns", "p", "")) {
				t.Error("the pod is ready before its hook has returned")
			}
			return "", 0, nil
		}
	})
	h.create(podOf(t, "p", `containers: [{lifecycle: {postStart: {exec: {command: [warm-up]}}}}]`))
	h.waitPod("p", "ready", ready)
	h.rt.AddImage("img:2", nil, "")
	p := h.get("p")
	p.Spec.Containers[0].Image = "img:2"
	_, err := h.client.CoreV1().Pods("ns").Update(t.Context(), p, metav1.UpdateOptions{})
	must(t, err)
	h.waitPod("p", "ready with the new image", func(p *corev1.Pod) bool { return ready(p) && p.Status.ContainerStatuses[0].RestartCount == 1 })
	if n := h.rt.Calls("ExecSync"); n != 2 {
		t.Errorf("the hook ran %d times", n)
	}
}

func TestFailingHooks(t *testing.T) {
	h := newHarness(t)
	h.rt.RunExec = func(*fakecri.Container, []string) (string, int32, error) { return strings.Repeat("x", 4<<20), 1, nil }
	h.start()
	h.create(newPod("p", nil))
	p := h.waitPod("p", "ready", ready)
	for want, handler := range map[string]*corev1.LifecycleHandler{
		"exited with 1":   {Exec: &corev1.ExecAction{Command: []string{"noisy"}}},
		"invalid handler": {TCPSocket: &corev1.TCPSocketAction{}},
	} {
		msg, err := h.m.hook(t.Context(), p, &p.Spec.Containers[0], h.rt.Containers("c")[0].ID, "", handler)
		if err == nil || !strings.Contains(msg, want) || len(msg) > 2*maxExecOutput {
			t.Errorf("want %q, got %d bytes: %.200s", want, len(msg), msg)
		}
	}
}

func TestHTTPSHookFallsBackWithoutCredentials(t *testing.T) {
	headers := make(chan http.Header, 1)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		headers <- r.Header
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer srv.Close()
	p := newPod("p", nil)
	must(t, new(Manager).httpHook(t.Context(), p, &p.Spec.Containers[0], "127.0.0.1", &corev1.HTTPGetAction{
		Scheme: corev1.URISchemeHTTPS, Port: intstr.FromInt(srv.Listener.Addr().(*net.TCPAddr).Port),
		HTTPHeaders: []corev1.HTTPHeader{{Name: "Authorization", Value: "secret"}, {Name: "User-Agent", Value: "mine"}},
	}))
	if got := <-headers; got.Get("Authorization") != "" || got.Get("User-Agent") != "mine" {
		t.Errorf("headers %v", got)
	}
}
