package streams

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/apiserver/seams"
)

func TestServiceProxyReachesOnlyItsPods(t *testing.T) {
	pods := map[string]*corev1.Pod{"p": {Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "192.0.2.1"}}}}}
	for name, change := range map[string]func(*discoveryv1.Endpoint){
		"valid":           func(*discoveryv1.Endpoint) {},
		"no reference":    func(e *discoveryv1.Endpoint) { e.TargetRef = nil },
		"other namespace": func(e *discoveryv1.Endpoint) { e.TargetRef.Namespace = "other" },
		"missing pod":     func(e *discoveryv1.Endpoint) { e.TargetRef.Name = "gone" },
		"other address":   func(e *discoveryv1.Endpoint) { e.Addresses = []string{"192.0.2.2", "192.0.2.1"} },
		"not ready":       func(e *discoveryv1.Endpoint) { e.Conditions.Ready = ptr.To(false) },
	} {
		e := discoveryv1.Endpoint{Addresses: []string{"192.0.2.1"}, TargetRef: &corev1.ObjectReference{Namespace: "ns", Name: "p"}}
		change(&e)
		slice := &discoveryv1.EndpointSlice{
			Ports:     []discoveryv1.EndpointPort{{Name: ptr.To("admin"), Port: ptr.To[int32](9)}, {Port: ptr.To[int32](80)}},
			Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"192.0.2.9"}}, e},
		}
		slice.Namespace = "ns"
		host, ok := podEndpoint([]*discoveryv1.EndpointSlice{slice}, "", discoveryv1.AddressTypeIPv4, func(name string) *corev1.Pod { return pods[name] })
		if ok != (name == "valid") || ok && host != "192.0.2.1:80" {
			t.Errorf("%s: got %q", name, host)
		}
	}
}

func TestNodeAddresses(t *testing.T) {
	s := New(Config{ServerAddress: "192.0.2.1:6443"})
	for host, want := range map[string]bool{"192.0.2.7": true, "127.0.0.1": false, "::ffff:127.0.0.1": false, "0.0.0.0": false, "fe80::1": false} {
		if _, err := s.resolveNode(t.Context(), host, true); (err == nil) != want {
			t.Errorf("%s: %v", host, err)
		}
	}
	for _, host := range []string{"192.0.2.1:http", "192.0.2.1:80@example.test", "example.test/run?:10250"} {
		if validHost(&url.URL{Host: host}) == nil {
			t.Errorf("%s was accepted", host)
		}
	}
}

// proxied returns the proxy's response to a request for backend.
func proxied(t *testing.T, header http.Header, backend http.HandlerFunc) *httptest.ResponseRecorder {
	b := httptest.NewServer(backend)
	defer b.Close()
	s, w, req := New(Config{}), httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/proxy/", nil)
	req.Header = header
	s.forward(w, req, &seams.ConnectRequest{Path: "/", Fail: func(err error) { t.Error(err) }}, &url.URL{Host: b.Listener.Addr().String()}, s.pods)
	return w
}

func TestProxyForwardsNoCredentials(t *testing.T) {
	header := http.Header{"Sec-Websocket-Protocol": {"chat, base64url.bearer.authorization.k8s.io.secret"}}
	for _, name := range []string{"Authorization", "Impersonate-User", "Impersonate-Extra-A", "X-Remote-User", "X-Remote-Extra-A"} {
		header.Set(name, "secret")
	}
	got := proxied(t, header, func(w http.ResponseWriter, r *http.Request) { _ = r.Header.Write(w) }).Body.String()
	if strings.Contains(got, "secret") || !strings.Contains(got, "chat") {
		t.Errorf("the backend got:\n%s", got)
	}
}

func TestOnlySmallPagesAreRewritten(t *testing.T) {
	for padding, want := range map[int]string{0: `<a href="/proxy/x">`, maxRewrittenHTML: `<a href="/x">`} {
		w := proxied(t, http.Header{"Accept-Encoding": {"gzip"}}, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			w.Header().Set("Content-Encoding", "gzip")
			z := gzip.NewWriter(w)
			_, _ = io.WriteString(z, `<a href="/x">`+strings.Repeat(" ", padding))
			_ = z.Close()
		})
		z, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(z); err != nil || string(got) != want+strings.Repeat(" ", padding) {
			t.Errorf("padding %d: got %.40q: %v", padding, got, err)
		}
	}
}

func TestBrokenLogIsAnError(t *testing.T) {
	kubelet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "line\n")
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}))
	defer kubelet.Close()
	s := New(Config{})
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.stream(w, r, &seams.ConnectRequest{}, s.kubelets, &url.URL{Scheme: "http", Host: kubelet.Listener.Addr().String()})
	}))
	defer api.Close()
	resp, err := api.Client().Get(api.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); err == nil || string(got) != "line\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
