package apiserver_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	openapiv2 "github.com/google/gnostic-models/openapiv2"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/kube-openapi/pkg/spec3"
	openapiproto "k8s.io/kube-openapi/pkg/util/proto"

	"github.com/skiff-k8s/skiff/apiserver"
	"github.com/skiff-k8s/skiff/apiserver/seams"
	"github.com/skiff-k8s/skiff/apiserver/servertest"
	"github.com/skiff-k8s/skiff/internal/panics"
)

func TestRequestPanicsAreContained(t *testing.T) {
	s := servertest.New(t, func(c *apiserver.Config) {
		c.Hooks = []seams.Hooks{{Resource: corev1.Resource("configmaps"), Deleting: func(context.Context, runtime.Object) { panic("hook") }}}
		c.Paths = map[string]http.Handler{"/partial": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, "half")
			panic("handler")
		})}
	})
	before, _ := panics.Recovered()
	wantResponse(t, s, 201, "", "POST "+defaultMaps, `{"metadata":{"name":"a"}}`)
	wantResponse(t, s, 500, "panic", "DELETE "+defaultMaps+"/a", "")
	wantResponse(t, s, 500, "panic", "DELETE "+defaultMaps, "")
	local := http.Client{Transport: s.Transport(&user.DefaultInfo{Name: "test"})}
	resp, err := local.Get("http://in-process/partial")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("partial response: got %q, %v, want an unexpected EOF", body, err)
	}
	if after, _ := panics.Recovered(); after-before != 3 {
		t.Errorf("counted %d panics, want 3", after-before)
	}
	wantResponse(t, s, 200, `skiff_recovered_panics_total{component="apiserver"}`, "GET /metrics", "")
	wantResponse(t, s, 200, "", "GET "+defaultMaps+"/a", "")
}

func TestDefinitionsDoNotAffectOthers(t *testing.T) {
	s := servertest.Full(t)
	const crds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	define := func(group, kind, spec string) {
		t.Helper()
		plural := strings.ToLower(kind) + "s"
		wantResponse(t, s, 201, "", "POST "+crds, fmt.Sprintf(`{"metadata":{"name":"%s.%s","annotations":{"api-approved.kubernetes.io":"unapproved"}},
"spec":{"group":%[2]q,"scope":"Cluster","names":{"plural":%[1]q,"kind":%[3]q},"versions":[{"name":"v1","served":true,"storage":true,
"schema":{"openAPIV3Schema":{"type":"object","properties":{"spec":%[4]s}}}}]}}`, plural, group, kind, spec))
		awaitResponse(t, s, 200, "", "GET /apis/"+group+"/v1/"+plural)
	}
	published := map[string]string{
		"Nullable":  `{"type":"object","properties":{"a":{"type":"string","nullable":true}}}`,
		"Control":   `{"type":"string","description":"\u007f\u0080\u0085\uffff\u0000\ud83d\ude00"}`,
		"Large":     `{"type":"string","maxLength":9223372036854775807}`,
		"Float":     `{"type":"number","maximum":1e308,"minimum":-1e20,"multipleOf":1e-9}`,
		"Embedded":  `{"type":"object","x-kubernetes-embedded-resource":true,"properties":{"$ref":{"x-kubernetes-int-or-string":true}}}`,
		"Closed":    `{"type":"object","additionalProperties":false}`,
		"Defaulted": `{"type":"array","items":{"type":"object","properties":{"a":{"type":"string","default":"` + strings.Repeat("a", 10<<10) + `"}}}}`,
	}
	for kind, spec := range published {
		define("example.com", kind, spec)
	}
	define("example.com", "Longname", `{"type":"object","properties":{"`+strings.Repeat("a", 2000)+`":{"type":"string"}}}`)
	define("core.api.k8s.io", "Pod", `{"type":"string"}`)

	var doc openapiv2.Document
	encoded := wantResponse(t, s, 200, "com.example.v1.Longname", "GET /openapi/v2", "", "Accept: application/com.github.proto-openapi.spec.v2@v1.0+protobuf")
	if err := proto.Unmarshal([]byte(encoded), &doc); err != nil {
		t.Fatal(err)
	}
	models, err := openapiproto.NewOpenAPIData(&doc)
	if err != nil {
		t.Fatal(err)
	}
	fields := map[string]string{"io.k8s.api.core.v1.Pod": "status"}
	for kind := range published {
		fields["com.example.v1."+kind] = "spec"
	}
	for name, field := range fields {
		if k, ok := models.LookupModel(name).(*openapiproto.Kind); !ok || k.Fields[field] == nil {
			t.Errorf("%s is published without %s", name, field)
		}
	}
	if err := json.Unmarshal([]byte(wantResponse(t, s, 200, "", "GET /openapi/v3/apis/example.com/v1", "")), &spec3.OpenAPI{}); err != nil {
		t.Errorf("OpenAPI v3: %v", err)
	}

	wantResponse(t, s, 201, `"a":"aaa`, "POST /apis/example.com/v1/defaulteds", `{"metadata":{"name":"a"},"spec":[{}]}`)
	wantResponse(t, s, 422, "defaults would add", "POST /apis/example.com/v1/defaulteds", `{"metadata":{"name":"b"},"spec":[`+repeated("{}", 1000)+`]}`)

	// A definition that collides with a built-in resource is never served, but can be deleted.
	define("coordination.k8s.io", "Lease", `{"type":"string"}`)
	wantResponse(t, s, 200, "", "DELETE "+crds+"/leases.coordination.k8s.io", "")
	awaitResponse(t, s, 404, "", "GET "+crds+"/leases.coordination.k8s.io")
	wantResponse(t, s, 200, "LeaseList", "GET /apis/coordination.k8s.io/v1/leases", "")
}
