package property

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"time"

	"github.com/skiff-k8s/skiff/api"
)

// Client sends objects of any built-in kind to an API server in this process and records each as a step.
// A rejection is an ordinary result: admission and allocation check more than validation does.
type Client struct {
	*Generator
	Transport http.RoundTripper
}

const jsonType = "application/json"

func (c Client) request(method, path, contentType, accept string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://in-process"+path, bytes.NewReader(body))
	c.round.Must(err)
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("Accept", accept)
	resp, err := c.Transport.RoundTrip(req)
	c.round.Must(err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	c.round.Must(err)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s %s: %d %.1000s", method, path, resp.StatusCode, answer)
	}
	return answer, nil
}

func (c Client) collection(obj api.Object) string {
	res := c.resource(obj)
	path := "/apis/" + res.Group + "/" + res.Version
	if res.Group == "" {
		path = "/api/" + res.Version
	}
	if res.Namespaced {
		path += "/namespaces/" + obj.GetNamespace()
	}
	return path + "/" + res.Plural
}

func (c Client) path(obj api.Object) string {
	return c.collection(obj) + "/" + url.PathEscape(obj.GetName())
}

func (c Client) send(method, path string, obj api.Object) error {
	c.round.Step(method+" "+path, obj)
	body, err := json.Marshal(obj)
	c.round.Must(err)
	answer, err := c.request(method, path, jsonType, jsonType, body)
	if err == nil && obj.GetName() == "" { // the server chose the name, which is needed to delete it
		var created struct{ Metadata struct{ Name string } }
		c.round.Must(json.Unmarshal(answer, &created))
		obj.SetName(created.Metadata.Name)
	}
	return err
}

func (c Client) decode(like api.Object, text []byte) api.Object {
	res := c.resource(like)
	obj := res.New()
	c.round.Must(json.Unmarshal(text, obj))
	obj.GetObjectKind().SetGroupVersionKind(res.GVK())
	obj.SetManagedFields(nil)
	return obj
}

// Create creates obj.
func (c Client) Create(obj api.Object) error {
	return c.send(http.MethodPost, c.collection(obj), obj)
}

// Get returns the stored version of obj, or nil.
func (c Client) Get(obj api.Object) api.Object {
	text, err := c.request(http.MethodGet, c.path(obj), "", jsonType, nil)
	if err != nil {
		return nil
	}
	return c.decode(obj, text)
}

// Put updates obj or one of its subresources.
func (c Client) Put(obj api.Object, subresource string) error {
	if subresource != "" {
		subresource = "/" + subresource
	}
	return c.send(http.MethodPut, c.path(obj)+subresource, obj)
}

// Vary stores a generated update of obj and reports whether the server accepted it.
func (c Client) Vary(obj api.Object, subresource string) bool {
	stored := c.Get(obj)
	return stored != nil && c.Put(c.Update(stored, subresource), subresource) == nil
}

// SetStatus tries to store the status that obj has, which Create drops.
func (c Client) SetStatus(obj api.Object) {
	status := func(o api.Object) reflect.Value { return reflect.ValueOf(o).Elem().FieldByName("Status") }
	for _, s := range c.resource(obj).Subresources {
		if !writesStatus(s.Name) || status(obj).IsZero() {
			continue
		}
		if stored := c.Get(obj); stored != nil {
			status(stored).Set(status(obj))
			_ = c.Put(stored, s.Name)
		}
	}
}

// Delete requests the deletion of obj, which may be gone already, with the options in a query string.
func (c Client) Delete(obj api.Object, options string) {
	_, _ = c.request(http.MethodDelete, c.path(obj)+"?"+options, "", jsonType, nil)
}

// Purge deletes obj regardless of its grace period and finalizers.
func (c Client) Purge(obj api.Object) {
	c.Delete(obj, "gracePeriodSeconds=0&propagationPolicy=Background")
	_, _ = c.request(http.MethodPatch, c.path(obj), "application/merge-patch+json", jsonType, []byte(`{"metadata":{"finalizers":null}}`))
}
