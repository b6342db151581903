package metricsapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/apiserver/lookup/lookuptest"
)

func TestKubeletResponsesAreBounded(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"302 Found": func(w http.ResponseWriter, req *http.Request) { http.Redirect(w, req, "/other", http.StatusFound) },
		"too large": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, strings.Repeat("#", maxResponse+1)) },
	} {
		kubelet := httptest.NewTLSServer(handler)
		defer kubelet.Close()
		addr := netip.MustParseAddrPort(kubelet.Listener.Addr().String())
		n := &corev1.Node{}
		n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: addr.Addr().String()}}
		n.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(addr.Port())
		s, err := New(Config{Caches: lookuptest.New(t)})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.read(t.Context(), n); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
