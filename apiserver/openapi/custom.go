package openapi

import (
	"encoding/json"
	"fmt"
	"unicode/utf8"

	openapi_v2 "github.com/google/gnostic-models/openapiv2"
	"k8s.io/apimachinery/pkg/runtime/schema"
	openapiproto "k8s.io/kube-openapi/pkg/util/proto"

	"github.com/skiff-k8s/skiff/apiserver/seams"
	"github.com/skiff-k8s/skiff/internal/decodelimit"
	"github.com/skiff-k8s/skiff/internal/panics"
)

// customSchema encodes the schema of a custom kind. If that fails, the kind is published without
// its fields, because the documents are shared with other kinds.
func (h *Handler) customSchema(r *seams.Served) []byte {
	var b []byte
	err := panics.Call(h.Logger, "openapi", func() (err error) {
		if b, err = json.Marshal(r.OpenAPI()); err != nil {
			return err
		}
		if err = decodelimit.JSON(b, nil); err != nil {
			return err
		}
		b, err = withKind(b, r.GVK())
		return err
	})
	if err != nil {
		h.Logger.Warn("cannot encode the schema; publishing the kind without its fields", "kind", r.GVK(), "err", err)
		return openSchema(r.GVK())
	}
	return b
}

// openSchema accepts every object of a kind, in both OpenAPI versions.
func openSchema(gvk schema.GroupVersionKind) []byte {
	return fmt.Appendf(nil, `{"type":"object",%q:true,%q:[{"group":%q,"kind":%q,"version":%q}]}`,
		preserve, kindExtension, gvk.Group, gvk.Kind, gvk.Version)
}

// checkV2 reads one definition as kubectl does, which rejects the whole document for one error.
func checkV2(definition []byte) error {
	doc, err := parseV2(fmt.Appendf(nil,
		`{"swagger":"2.0","info":{"title":"","version":""},"paths":{},"definitions":{%q:{"type":"object"},"kind":%s}}`,
		metaPrefix+"ObjectMeta", definition))
	if err != nil {
		return err
	}
	_, err = openapiproto.NewOpenAPIData(doc)
	return err
}

// parseV2 parses a JSON document. The parser reads it as YAML, which needs more characters escaped.
func parseV2(doc []byte) (*openapi_v2.Document, error) {
	escaped := make([]byte, 0, len(doc))
	for _, r := range string(doc) {
		if 0x7f <= r && r <= 0x9f || r == 0xfeff || r == 0xfffe || r == 0xffff {
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		} else {
			escaped = utf8.AppendRune(escaped, r)
		}
	}
	return openapi_v2.ParseDocument(escaped)
}
