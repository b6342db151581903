package apiserver_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/skiff-k8s/skiff/apiserver"
	"github.com/skiff-k8s/skiff/apiserver/servertest"
)

func TestRoutesMatchAuthorization(t *testing.T) {
	s := servertest.Full(t, func(c *apiserver.Config) {
		c.Paths["/echo"] = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { fmt.Fprint(w, req.Header) })
	})
	grantDefaultNamespace(t, s, "cluster-admin")
	const own = "/api/v1/namespaces/default"
	wantResponse(t, s, 200, "", "GET "+own, "", asUser)
	for _, line := range []string{
		"GET " + own + "/namespaces", "POST " + own + "/namespaces",
		"GET " + own + "/namespaces/kube-system", "DELETE " + own + "/namespaces/kube-node-lease", "PUT " + own + "/namespaces/kube-system/finalize",
		"GET " + own + "/../kube-system/secrets", "GET " + own + "%2F..%2Fkube-system/secrets",
		"POST " + own + "/serviceaccounts//token", "POST " + own + "/pods/a/eviction/more",
	} {
		wantResponse(t, s, 404, "could not find the requested resource", line, `{"metadata":{"name":"new"}}`, asUser)
	}
	wantResponse(t, s, 405, "", "DELETE /api/v1/watch/namespaces/default/configmaps?timeoutSeconds=1", "", asUser)
	wantResponse(t, s, 200, `"items":[]`, "GET /api/v1/namespaces?fieldSelector=metadata.name=default,metadata.name!=default", "")
	wantResponse(t, s, 200, "map[]", "GET /echo", "", "X-Remote-User: root", "X-Remote-Extra-A: b")

	node := []string{"Impersonate-User: system:node:a", "Impersonate-Group: system:nodes"}
	wantResponse(t, s, 403, "not allowed to modify node", "POST /api/v1/nodes", `{"metadata":{"generateName":"a"}}`, node...)
	wantResponse(t, s, 201, "", "POST /api/v1/nodes", `{"metadata":{"name":"a"}}`, node...)
}

func TestAggregationBoundaries(t *testing.T) {
	s := servertest.Full(t)
	grantDefaultNamespace(t, s, "cluster-admin")
	backend := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch {
		case strings.HasSuffix(req.URL.Path, "/moved"):
			http.Redirect(w, req, "/api", http.StatusFound)
		case req.URL.Query().Has("watch"):
			_, metrics := exchange(t, s, "GET /metrics", "")
			fmt.Fprint(w, metrics)
		default:
			fmt.Fprintf(w, `{"uri":%q}`, req.RequestURI)
		}
	}))
	defer backend.Close()
	wantResponse(t, s, 201, "", "POST /api/v1/namespaces/default/services", `{"metadata":{"name":"b"},"spec":{"type":"ExternalName","externalName":"localhost"}}`)
	const apiServices, widgets = "/apis/apiregistration.k8s.io/v1/apiservices", "GET /apis/example.com/v1/namespaces/default/widgets"
	for _, group := range []string{"apiregistration.k8s.io", "example.com"} {
		wantResponse(t, s, 201, "", "POST "+apiServices, fmt.Sprintf(`{"metadata":{"name":"v1.%s"},"spec":{"group":%[1]q,"version":"v1","groupPriorityMinimum":1,
"versionPriority":1,"insecureSkipTLSVerify":true,"service":{"namespace":"default","name":"b","port":%d}}}`, group, backend.Listener.Addr().(*net.TCPAddr).Port))
	}
	awaitResponse(t, s, 200, "uri", widgets)
	wantResponse(t, s, 200, "APIServiceList", "GET "+apiServices, "")
	wantResponse(t, s, 502, "redirect", widgets+"/moved", "")
	wantResponse(t, s, 200, `/widgets/a/status"`, widgets+"/a%2Fstatus?a=b;watch=1", "")
	wantResponse(t, s, 200, `executing_seats{priority_level="global-default"} 0`, widgets+"?watch=1", "", asUser)
	for _, line := range []string{widgets + "/../../other/widgets", widgets + "/%2e%2e/a", widgets + "//a", "GET /openapi/v3/apis/example.com/v1/../../../../../metrics"} {
		wantResponse(t, s, 400, "segments", line, "", asUser)
	}
}
