package property

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/openapi3"
	"k8s.io/kube-openapi/pkg/util/proto"
)

// TestPropertyOpenAPI serves CRDs with unusual schemas, stores custom resources in them, and reads
// discovery and the OpenAPI documents with the libraries that kubectl uses.
func TestPropertyOpenAPI(t *testing.T) {
	t.Parallel()
	Run(t, func(r *Round) {
		synctest.Test(t, func(t *testing.T) {
			c := startAPIServer(t, r)
			example := c.Examples("CustomResourceDefinition")[0].(*apiextensionsv1.CustomResourceDefinition)
			r.Must(c.Create(example))
			var created []*apiextensionsv1.CustomResourceDefinition
			stored := 0
			for i := range 24 {
				d := example.DeepCopy()
				d.Spec.Names = apiextensionsv1.CustomResourceDefinitionNames{Plural: fmt.Sprintf("k%ds", i), Kind: fmt.Sprintf("K%d", i)}
				d.Name = d.Spec.Names.Plural + "." + d.Spec.Group
				d.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"] = c.schema(3)
				if d = c.New(d).(*apiextensionsv1.CustomResourceDefinition); c.Create(d) == nil {
					time.Sleep(time.Second)
					created = append(created, d)
					stored += c.storeCustomResources(d)
				}
			}
			if stored == 0 {
				r.Failf("no custom resource was accepted")
			}
			// Remove CRDs until the documents work again: the last one removed is a cause.
			for err := c.readDocuments(); err != nil; created = created[1:] {
				if len(created) == 0 {
					r.Must(err)
				}
				r.Step("DELETE", created[0])
				c.Purge(created[0])
				time.Sleep(time.Second)
				before := err
				if err = c.readDocuments(); err == nil {
					r.Failf("CRD %s breaks a shared document: %v", created[0].Name, before)
				}
			}
		})
	})
}

func (c *cluster) readDocuments() error {
	discovery := c.admin.Discovery()
	if _, _, err := discovery.ServerGroupsAndResources(); err != nil {
		return fmt.Errorf("discovery: %w", err)
	}
	v3, err := openapi3.NewRoot(discovery.OpenAPIV3()).GVSpec(schema.GroupVersion{Group: "example.com", Version: "v1"})
	if err != nil {
		return fmt.Errorf("OpenAPI v3: %w", err)
	}
	v2, err := discovery.OpenAPISchema()
	if err != nil {
		return fmt.Errorf("OpenAPI v2: %w", err)
	}
	models, err := proto.NewOpenAPIData(v2)
	if err != nil {
		return fmt.Errorf("OpenAPI v2 models: %w", err)
	}
	if name := "com.example.v1.Oar"; models.LookupModel(name) == nil || v3.Components.Schemas[name] == nil {
		return fmt.Errorf("the ordinary CRD %s is missing from an OpenAPI document", name)
	}
	return nil
}

// storeCustomResources returns how many objects the server accepted.
func (c *cluster) storeCustomResources(d *apiextensionsv1.CustomResourceDefinition) (accepted int) {
	version := d.Spec.Versions[0]
	path := "/apis/" + d.Spec.Group + "/" + version.Name + "/namespaces/default/" + d.Spec.Names.Plural
	for range 4 {
		obj := &unstructured.Unstructured{Object: map[string]any{"apiVersion": d.Spec.Group + "/" + version.Name, "kind": d.Spec.Names.Kind,
			"metadata": map[string]any{"name": "a"}, "spec": c.instance(new(version.Schema.OpenAPIV3Schema.Properties["spec"]))}}
		created := c.send(http.MethodPost, path, obj)
		_, applied := c.request(http.MethodPatch, path+"/a?fieldManager=a&force=true", string(types.ApplyPatchType), jsonType, must(json.Marshal(obj)))
		if created != nil && applied != nil {
			continue
		}
		accepted++
		_, err := c.request(http.MethodGet, path, "", jsonType, nil)
		c.round.Must(err)
		// These two may fail on a path that does not fit the object, but must not panic.
		_, _ = c.request(http.MethodGet, path, "", tableType, nil)
		_, _ = c.request(http.MethodGet, path+"/a/scale", "", jsonType, nil)
	}
	return accepted
}
