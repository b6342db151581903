package apiserver_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/skiff-k8s/skiff/apiserver/servertest"
)

const (
	defaultMaps = "/api/v1/namespaces/default/configmaps"
	defaultRBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
	asUser      = "Authorization: Bearer " + servertest.UserToken
	asYAML      = "Content-Type: application/yaml"
	asJSONPatch = "Content-Type: application/json-patch+json"
)

// exchange serves one request, such as "GET /api", as the administrator unless headers override that.
func exchange(t *testing.T, s *servertest.Server, line, body string, headers ...string) (int, string) {
	method, path, _ := strings.Cut(line, " ")
	req := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
	req.Header.Set("Authorization", "Bearer "+servertest.AdminToken)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, req)
	return w.Code, w.Body.String()
}

// wantResponse is exchange that requires a status code and a substring of the response.
func wantResponse(t *testing.T, s *servertest.Server, code int, text, line, body string, headers ...string) string {
	t.Helper()
	got, response := exchange(t, s, line, body, headers...)
	if got != code || !strings.Contains(response, text) {
		t.Errorf("%.100s: got %d %.400s, want %d with %q", line, got, response, code, text)
	}
	return response
}

// awaitResponse repeats a request until it gets a status code and a substring of the response.
func awaitResponse(t *testing.T, s *servertest.Server, code int, text, line string, headers ...string) {
	t.Helper()
	var got int
	var response string
	if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		got, response = exchange(t, s, line, "", headers...)
		return got == code && strings.Contains(response, text), nil
	}); err != nil {
		t.Fatalf("%s: got %d %.400s, want %d with %q", line, got, response, code, text)
	}
}

// grantDefaultNamespace binds a ClusterRole to the unprivileged user in the default namespace.
func grantDefaultNamespace(t *testing.T, s *servertest.Server, role string) {
	t.Helper()
	wantResponse(t, s, 201, "", "POST "+defaultRBAC+"/rolebindings",
		`{"metadata":{"name":"user"},"subjects":[{"kind":"User","name":"nobody"}],"roleRef":{"kind":"ClusterRole","name":"`+role+`"}}`)
	awaitResponse(t, s, 200, "", "GET "+defaultMaps, asUser)
}

func repeated(item string, n int) string { return strings.Repeat(item+",", n-1) + item }

func TestCostlyRequestsAreRejected(t *testing.T) {
	s := servertest.Full(t)
	wantResponse(t, s, 201, "", "POST "+defaultMaps, `{"metadata":{"name":"a"},"data":{"commit":"1e999999999"}}`)
	patch := "PATCH " + defaultMaps + "/a"
	copies := func(n int) string {
		return `[{"op":"add","path":"/x","value":["` + strings.Repeat("0", 1024) + `"]},` + repeated(`{"op":"copy","from":"/x","path":"/x/-"}`, n) + `,{"op":"remove","path":"/x"}]`
	}
	wantResponse(t, s, 200, "", patch, copies(3), asJSONPatch)
	wantResponse(t, s, 422, "exceeding the limit", patch, copies(14), asJSONPatch)
	wantResponse(t, s, 413, "nesting", patch, "["+repeated(`{"op":"move","from":"/a","path":"/b/c"}`, 1001)+"]", asJSONPatch)
	wantResponse(t, s, 400, "max depth", patch, strings.Repeat(`{"a":`, 2000)+"1"+strings.Repeat("}", 2000), "Content-Type: application/merge-patch+json")

	aliases := "a: &a " + strings.Repeat("x", 100<<10) + "\nb: [" + repeated("*a", 90) + "]"
	wantResponse(t, s, 400, "aliasing", "POST "+defaultMaps, aliases, asYAML)
	wantResponse(t, s, 400, "aliasing", "DELETE "+defaultMaps+"/a", aliases, asYAML)
	wantResponse(t, s, 400, "aliasing", patch+"?fieldManager=m", aliases, "Content-Type: application/apply-patch+yaml")

	const quotas = "/api/v1/namespaces/default/resourcequotas"
	const quota = `{"apiVersion":"v1","kind":"ResourceQuota","metadata":{"name":"q"},"spec":{"hard":{"cpu":"1e-99999"}}}`
	wantResponse(t, s, 400, "out of range", "POST "+quotas, quota)
	wantResponse(t, s, 400, "out of range", "POST /apis/authentication.k8s.io/v1/selfsubjectreviews", quota, asUser)
	wantResponse(t, s, 201, "", "POST "+quotas, `{"metadata":{"name":"q"}}`)
	for media, code := range map[string]int{"merge-patch+json": 422, "strategic-merge-patch+json": 400, "apply-patch+yaml": 400} {
		wantResponse(t, s, code, "out of range", "PATCH "+quotas+"/q?fieldManager=m", quota, "Content-Type: application/"+media)
	}

	wantResponse(t, s, 422, "more errors are not shown", "POST /api/v1/namespaces/default/services", `{"metadata":{"name":"s"},"spec":{"ports":[`+repeated("{}", 500)+`]}}`)

	wantResponse(t, s, 201, "", "POST /apis/rbac.authorization.k8s.io/v1/clusterroles",
		`{"metadata":{"name":"creator"},"rules":[{"apiGroups":["*"],"resources":["*"],"verbs":["list","create"]}]}`)
	grantDefaultNamespace(t, s, "creator")
	wantResponse(t, s, 403, "too many combinations", "POST "+defaultRBAC+"/roles",
		fmt.Sprintf(`{"metadata":{"name":"r"},"rules":[{"apiGroups":[%s],"resources":[%[1]s],"verbs":[%[1]s]}]}`, repeated(`"a"`, 60)), asUser)
}

func TestMetricsOmitInventedNames(t *testing.T) {
	s := servertest.New(t)
	for _, path := range []string{"/api/v1/invented", "/api/invented/pods", "/apis/invented/v1/pods", "/api/v1/nodes/a/invented", "/api/v1/nodes"} {
		wantResponse(t, s, 400, "", "GET "+path, "", "Impersonate-Group: a")
	}
	if text := wantResponse(t, s, 200, `resource="nodes",subresource="",code="400"} 1`, "GET /metrics", ""); strings.Contains(text, "invented") {
		t.Errorf("invented names were kept:\n%s", text)
	}
}
