package probes

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func TestPanicIsRetriedAndTimeoutApplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int32
		changed := make(chan types.UID)
		m := New(Config{
			Run: func(ctx context.Context, _ *corev1.Pod, _ string, _ Target, _ *corev1.Probe) (bool, string, error) {
				if runs.Add(1) == 1 {
					panic("in the probe")
				}
				<-ctx.Done()
				return false, "", nil
			},
			Changed:   func(uid types.UID) { changed <- uid },
			Unhealthy: func(*corev1.Pod, *corev1.Container, string) { panic("in the handler") },
			Logger:    slog.New(slog.DiscardHandler),
		})
		go m.Run(t.Context())
		begun := time.Now()
		c := &corev1.Container{LivenessProbe: &corev1.Probe{PeriodSeconds: 10, TimeoutSeconds: 7, FailureThreshold: 1}}
		m.Set(&corev1.Pod{}, "", []Target{{ID: "id", StartedAt: begun, Container: c}}, false)
		<-changed
		if got := time.Since(begun); got != 17*time.Second || m.Result("id", Liveness) != Failure {
			t.Errorf("result %v after %v, want a failure after one period and one timeout", m.Result("id", Liveness), got)
		}
	})
}

func TestLateStatusCountsUntilAProbeDecides(t *testing.T) {
	for after, want := range map[time.Duration]Result{time.Second: Success, time.Minute: Failure} {
		synctest.Test(t, func(t *testing.T) {
			c := &corev1.Container{Name: "c", ReadinessProbe: probeOf(10, 0, 3, 1)}
			m, _, pod := start(t, c, Target{})
			time.Sleep(after)
			m.Set(pod, "", []Target{{ID: "id", Container: c, Ready: true}}, false)
			if got := m.Result("id", Readiness); got != want {
				t.Errorf("after %v: %v, want %v", after, got, want)
			}
		})
	}
}

func TestDestinationsAndReplyLimits(t *testing.T) {
	srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/endless":
			for err := error(nil); err == nil; {
				_, err = w.Write(make([]byte, 4096))
			}
		case "/headers":
			w.Header().Set("X", strings.Repeat("x", 2*maxReply))
		case "/loop":
			http.Redirect(w, r, "/loop", http.StatusFound)
		case "/away":
			http.Redirect(w, r, "https://"+strings.Replace(r.Host, "127.0.0.1", "localhost", 1)+"/followed", http.StatusFound)
		case "/followed":
			t.Error("followed a redirect to another host")
		}
	}))
	defer srv.Close()
	port := intstr.FromInt(srv.Listener.Addr().(*net.TCPAddr).Port)
	get := func(host, path string) corev1.ProbeHandler {
		return corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Scheme: corev1.URISchemeHTTPS, Host: host, Port: port, Path: path}}
	}
	for name, tc := range map[string]struct {
		handler corev1.ProbeHandler
		ok      bool
		err     error
	}{
		"HTTP host":            {get("127.0.0.1", "/"), true, nil},
		"host in the path":     {get("127.0.0.1", "//localhost:"+port.String()+"/away"), true, nil},
		"endless body":         {get("127.0.0.1", "/endless"), true, nil},
		"huge header":          {get("127.0.0.1", "/headers"), false, nil},
		"redirect loop":        {get("127.0.0.1", "/loop"), false, nil},
		"foreign redirect":     {get("127.0.0.1", "/away"), true, nil},
		"TCP host":             {corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Host: "127.0.0.1", Port: port}}, true, nil},
		"HTTP without address": {get("", "/"), false, errNoAddress},
		"TCP without address":  {corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: port}}, false, errNoAddress},
		"gRPC without address": {corev1.ProbeHandler{GRPC: &corev1.GRPCAction{Port: port.IntVal}}, false, errNoAddress},
	} {
		ok, out, err := Runner(nil)(t.Context(), &corev1.Pod{}, "", Target{Container: &corev1.Container{}}, &corev1.Probe{ProbeHandler: tc.handler})
		if ok != tc.ok || !errors.Is(err, tc.err) || len(out) > maxOutput {
			t.Errorf("%s: %v, %.100q, %v", name, ok, out, err)
		}
	}
}

func TestExecExpandsVariables(t *testing.T) {
	run := Runner(func(_ context.Context, _ string, cmd []string, _ time.Duration) ([]byte, int32, error) {
		return []byte(strings.Join(cmd, " ")), 0, nil
	})
	c := &corev1.Container{Env: []corev1.EnvVar{{Name: "PORT", Value: "80"}}}
	p := &corev1.Probe{ProbeHandler: corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{"$(PORT)", "$(date)"}}}}
	if _, out, err := run(t.Context(), &corev1.Pod{}, "", Target{Container: c}, p); err != nil || out != "80 $(date)" {
		t.Errorf("ran %q, %v", out, err)
	}
}
