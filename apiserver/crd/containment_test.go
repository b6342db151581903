package crd_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/skiff-k8s/skiff/apiserver"
	"github.com/skiff-k8s/skiff/apiserver/crd"
	"github.com/skiff-k8s/skiff/apiserver/seams"
	"github.com/skiff-k8s/skiff/apiserver/servertest"
)

func withSpec(t *testing.T, spec string) *apiextensionsv1.CustomResourceDefinition {
	var props apiextensionsv1.JSONSchemaProps
	if err := json.Unmarshal([]byte(spec), &props); err != nil {
		t.Fatal(err)
	}
	d := widgets(t, nil)
	d.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"] = props
	return d
}

func TestMalformedSchemaIsInvalid(t *testing.T) {
	c := newCluster(t)
	for cause, spec := range map[string]string{
		"definitions": `{"type":"object","properties":{"color":{"type":"string","definitions":{"a":{"type":"integer"}}}}}`,
		"x-kubernetes-int-or-string": `{"type":"array","items":{"type":"array","x-kubernetes-int-or-string":true,"x-kubernetes-validations":[{"rule":""}],
			"items":{"type":"array","items":{"type":"integer","default":1,"x-kubernetes-validations":[{"rule":"self > 0"}]}}}}`,
	} {
		_, err := c.defs.ApiextensionsV1().CustomResourceDefinitions().Create(c.ctx, withSpec(t, spec), metav1.CreateOptions{})
		if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, want a 422 that names %s", err, cause)
		}
	}
}

func TestQuantitiesInRulesAreBounded(t *testing.T) {
	c := newCluster(t)
	c.define(withSpec(t, `{"type":"object","properties":{"color":{"type":"string","maxLength":30,"x-kubernetes-validations":[
		{"rule":"isQuantity(self)"},{"rule":"quantity(self).isLessThan(quantity('1Gi'))"}]}}}`))
	for text, want := range map[string]string{"5Mi": "", "2Gi": "failed rule", "1e999999999": "out of range", "1e-999999999": "failed rule: isQuantity"} {
		_, err := c.of("v1").Create(c.ctx, widget("a", map[string]any{"color": text}), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestDeletionNeedsOnlyTheStorageVersion(t *testing.T) {
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()
	for name, patch := range map[string]string{
		"no served version": `[{"op":"add","path":"/spec/versions/0/served","value":false},{"op":"add","path":"/spec/versions/1/served","value":false}]`,
		"broken webhook": `[{"op":"add","path":"/spec/conversion","value":{"strategy":"Webhook",
			"webhook":{"conversionReviewVersions":["v1"],"clientConfig":{"url":"` + untrusted.URL + `"}}}}]`,
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			defs, d := c.defs.ApiextensionsV1().CustomResourceDefinitions(), c.define(twoVersions(t, nil))
			if _, err := c.of("v1").Create(c.ctx, widget("a", map[string]any{}), metav1.CreateOptions{}); err != nil {
				t.Fatal(err)
			}
			if _, err := defs.Patch(c.ctx, d.Name, types.JSONPatchType, []byte(patch), metav1.PatchOptions{}); err != nil {
				t.Fatal(err)
			}
			if err := defs.Delete(c.ctx, d.Name, metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
			c.awaitGone(d.Name)
			c.define(twoVersions(t, nil))
			if list, err := c.of("v1").List(c.ctx, metav1.ListOptions{}); err != nil || len(list.Items) > 0 {
				t.Errorf("after recreating the definition: %v, %v", list, err)
			}
		})
	}
}

// faultyRegistry panics on every attempt to serve the group bad.example.com, and once for any other.
type faultyRegistry struct {
	crd.Registry
	panicked atomic.Bool
}

func (r *faultyRegistry) Replace(gr schema.GroupResource, versions ...*seams.Served) error {
	if gr.Group == "bad.example.com" || !r.panicked.Swap(true) {
		panic("injected")
	}
	return r.Registry.Replace(gr, versions...)
}

func TestControllerRecoversFromPanics(t *testing.T) {
	s := servertest.New(t, func(c *apiserver.Config) { c.Hooks = append(c.Hooks, crd.Hooks(nil)) })
	ctl, err := crd.New(crd.Config{Caches: s.Caches, Registry: &faultyRegistry{Registry: s.Registry()}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- ctl.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	c := &cluster{Server: s, t: t, ctx: ctx, defs: clientset.NewForConfigOrDie(s.Config())}
	defs, bad := c.defs.ApiextensionsV1().CustomResourceDefinitions(), widgets(t, nil)
	bad.Name, bad.Spec.Group = "widgets.bad.example.com", "bad.example.com"
	if _, err := defs.Create(ctx, bad, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	c.define(widgets(t, nil))
	if code, body := c.get("/apis/example.com/v1/widgets", "application/json"); code != http.StatusOK {
		t.Errorf("list after the retry: %d %v", code, body)
	}
	if err := defs.Delete(ctx, bad.Name, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	c.awaitGone(bad.Name)
}

func TestColumnsDoNotMultiplyAnObject(t *testing.T) {
	c := newCluster(t)
	d := withSpec(t, `{"type":"object","properties":{"color":{"type":"string"}}}`)
	v := &d.Spec.Versions[0]
	v.AdditionalPrinterColumns = slices.Repeat(v.AdditionalPrinterColumns[1:], 50)
	c.define(d)
	color := strings.Repeat("z", 300<<10)
	if _, err := c.of("v1").Create(c.ctx, widget("a", map[string]any{"color": color}), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	_, table := c.get("/apis/example.com/v1/widgets", "application/json;as=Table;v=v1;g=meta.k8s.io")
	if n := strings.Count(fmt.Sprint(table["rows"]), color); n != 4 {
		t.Errorf("%d cells are filled, want 4", n)
	}
}
