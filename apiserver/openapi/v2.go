package openapi

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/skiff-k8s/skiff/apiserver/seams"
	"github.com/skiff-k8s/skiff/internal/panics"
)

// v2Document is the one document of version 2.
type v2Document struct {
	json, proto []byte
	etag        string
}

const protoV2 = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"

func (h *Handler) serveV2(w http.ResponseWriter, req *http.Request) {
	// Old clients write the media type with an @ where newer ones have a dot.
	accept := strings.ReplaceAll(req.Header.Get("Accept"), "@", ".")
	asProto := strings.Contains(accept, protoV2)
	doc, err := h.currentV2(asProto)
	if err != nil {
		h.broken(w, err)
		return
	}
	head := w.Header()
	head.Set("Etag", doc.etag)
	head.Set("Vary", "Accept-Encoding")
	head.Add("Vary", "Accept")
	if req.Header.Get("If-None-Match") == doc.etag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	body, media := doc.json, "application/json"
	if asProto {
		body, media = doc.proto, protoV2
	} else if accept != "" && !acceptsJSON(accept) {
		http.Error(w, "only the following media types are accepted: application/json, "+protoV2, http.StatusNotAcceptable)
		return
	}
	head.Set("Content-Type", media)
	if _, err := w.Write(body); err != nil {
		h.Logger.Debug("client disconnected", "err", err)
	}
}

// currentV2 returns a copy of the document, so that a slow client does not hold the lock.
func (h *Handler) currentV2(withProto bool) (v2Document, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.refresh(); err != nil {
		return v2Document{}, err
	}
	if h.v2 == nil {
		b, err := h.documentV2()
		if err != nil {
			return v2Document{}, err
		}
		sum := sha256.Sum256(b)
		h.v2 = &v2Document{json: b, etag: `"` + strings.ToUpper(hex.EncodeToString(sum[:])) + `"`}
	}
	if withProto && h.v2.proto == nil {
		doc, err := parseV2(h.v2.json)
		if err == nil {
			h.v2.proto, err = proto.Marshal(doc)
		}
		if err != nil {
			return v2Document{}, fmt.Errorf("encoding OpenAPI v2 as protobuf: %w", err)
		}
	}
	return *h.v2, nil
}

// documentV2 builds the whole document.
func (h *Handler) documentV2() ([]byte, error) {
	all := map[string]any{}
	definitions := map[string]json.RawMessage{}
	var served []*seams.Served
	for _, k := range sortedKeys(h.groups) {
		served = append(served, h.groups[k].served...)
	}
	s, err := h.schemas(served)
	if err != nil {
		return nil, err
	}
	for p, item := range paths(served, h.Source, s, v2{}) {
		all[p] = item
	}
	for n, b := range s.used {
		if definitions[n], err = downgrade(b); err != nil {
			return nil, fmt.Errorf("schema %s: %w", n, err)
		}
	}
	for gvk, name := range s.names {
		if !slices.Contains(s.custom, name) {
			continue
		}
		if err := panics.Call(h.Logger, "openapi", func() error { return checkV2(definitions[name]) }); err != nil {
			h.Logger.Warn("the schema cannot be expressed in OpenAPI v2; publishing the kind without its fields", "kind", gvk, "err", err)
			definitions[name] = openSchema(gvk)
		}
	}
	return json.Marshal(map[string]any{
		"swagger":     "2.0",
		"info":        map[string]any{"title": "Kubernetes", "version": h.Version},
		"paths":       all,
		"definitions": definitions,
		"security":    []any{map[string]any{"BearerToken": []string{}}},
		"securityDefinitions": map[string]any{"BearerToken": map[string]any{
			"type": "apiKey", "description": "Bearer Token authentication", "name": "authorization", "in": "header"}},
	})
}

// downgrade turns a v3 schema into a v2 one: references move, a reference wrapped in
// allOf (to carry a default) is bare again, and what v2 does not know is dropped, in such
// a way that kubectl's validation by v2 accepts what the server does.
func downgrade(b json.RawMessage) (json.RawMessage, error) {
	b = bytes.ReplaceAll(b, []byte(schemaRef), []byte("#/definitions/"))
	var v map[string]any
	if err := utiljson.Unmarshal(b, &v); err != nil {
		return nil, err
	}
	if v[preserve] == true { // anything goes: any property listed would close the schema
		out := map[string]any{"type": "object"}
		if k := v[kindExtension]; k != nil {
			out[kindExtension] = k
		}
		return json.Marshal(out)
	}
	return json.Marshal(down(v))
}

const (
	preserve      = "x-kubernetes-preserve-unknown-fields"
	kindExtension = "x-kubernetes-group-version-kind"
)

// down rewrites a schema.
func down(t map[string]any) map[string]any {
	if all, ok := t["allOf"].([]any); ok && len(all) == 1 {
		if ref, ok := all[0].(map[string]any); ok && ref["$ref"] != nil {
			out := map[string]any{"$ref": ref["$ref"]}
			if d := t["description"]; d != nil {
				out["description"] = d
			}
			return out
		}
	}
	for _, k := range []string{"allOf", "oneOf", "anyOf", "not", "deprecated", "writeOnly", "default"} {
		delete(t, k)
	}
	loosen(t)
	if values, ok := t["additionalProperties"].(map[string]any); ok && values["nullable"] == true {
		delete(t, "required")
	}
	for _, k := range []string{"items", "additionalProperties"} {
		if s, ok := t[k].(map[string]any); ok {
			t[k] = down(s)
		}
	}
	if ps, ok := t["properties"].(map[string]any); ok {
		for name, p := range ps {
			s, ok := p.(map[string]any)
			if !ok {
				continue
			}
			if s["nullable"] == true && t["required"] != nil {
				t["required"] = without(t["required"], name)
			}
			ps[name] = down(s)
		}
	}
	if r, ok := t["required"].([]any); ok && len(r) == 0 {
		delete(t, "required")
	}
	return t
}

// loosen takes away what makes kubectl refuse nulls and unknown fields.
func loosen(t map[string]any) {
	if t["nullable"] == true {
		for _, k := range []string{"nullable", "type", "items", "properties"} {
			delete(t, k)
		}
	}
	delete(t, "nullable")
	if t[preserve] == true {
		delete(t, "items")
		delete(t, "properties")
		if t["type"] == "object" {
			delete(t, "type")
		}
	}
	if t["type"] == "array" && t["items"] == nil {
		delete(t, "type")
	}
	if t["x-kubernetes-int-or-string"] == true {
		delete(t, "type")
	}
}

func without(list any, name string) any {
	l, ok := list.([]any)
	if !ok {
		return list
	}
	var out []any
	for _, v := range l {
		if v != name {
			out = append(out, v)
		}
	}
	return out
}
