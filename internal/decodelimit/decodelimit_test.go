package decodelimit_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/randfill"

	"github.com/skiff-k8s/skiff/api/builtin"
	"github.com/skiff-k8s/skiff/internal/decodelimit"
)

var podType = reflect.TypeFor[corev1.Pod]()

func wantError(t *testing.T, name string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%.80s: got %v, want %q", name, err, want)
	}
}

func nested(depth int, inner string) string {
	return strings.Repeat("[", depth) + inner + strings.Repeat("]", depth)
}

func TestJSON(t *testing.T) {
	overhead := func(q string) string { return `{"spec":{"overhead":{"cpu":` + q + `}}}` }
	for doc, want := range map[string]string{
		overhead(`"1e308"`):                                                 "",
		overhead(`"8Ei"`):                                                   "",
		overhead(`"1e999999999"`):                                           "out of range",
		overhead(`" 1E-999999999 "`):                                        "out of range",
		overhead(`1e+5000000000`):                                           "out of range",
		overhead(`"1\u0065999999"`):                                         "out of range",
		overhead(`"1e999999","cpu":"1"`):                                    "out of range",
		overhead(strings.Repeat("9", 2000)):                                 "out of range",
		`{"spec":{"volumes":[{"emptyDir":{"sizeLimit":"1e9999"}}]}}`:        "out of range",
		`{"metadata":{"labels":{"commit":"1e99999"}},"x":[1e99999]}`:        "",
		`{"status":{"startTime":"9999-12-31T23:59:59Z"}}`:                   "",
		`{"status":{"startTime":"9999-12-31T23:59:59-01:00"}}`:              "years",
		`{"spec":{"containers":[` + strings.Repeat("{},", 200000) + `{}]}}`: "too many items",
		nested(decodelimit.MaxDepth, `"\"[["`):                              "",
		nested(decodelimit.MaxDepth+1, ""):                                  "max depth",
		nested(500, `"`+strings.Repeat("a", 1<<20)+`"`):                     "for its size",
	} {
		wantError(t, doc, decodelimit.JSON([]byte(doc), podType), want)
	}
}

func TestIndentable(t *testing.T) {
	items := strings.Repeat("1,", 100000) + "1"
	if shallow, deep := decodelimit.Indentable([]byte(nested(20, items))), decodelimit.Indentable([]byte(nested(900, items))); !shallow || deep {
		t.Errorf("shallow: %t, deep: %t", shallow, deep)
	}
}

func TestYAML(t *testing.T) {
	for doc, want := range map[string]string{
		"a: &a {b: c}\nd: {<<: *a}":              "",
		"run: a && rm *":                         "",
		"a: &a [*a]":                             "max depth",
		"a: " + nested(decodelimit.MaxDepth, ""): "max depth",
		"a: &a " + strings.Repeat("x", 100<<10) + "\nb: [" + strings.Repeat("*a,", 90) + "]": "aliasing",
	} {
		_, err := decodelimit.YAML([]byte(doc))
		wantError(t, doc, err, want)
	}
}

type marshaler interface{ Marshal() ([]byte, error) }

func checkMessage(t *testing.T, m marshaler, want string) {
	t.Helper()
	data, err := m.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	wantError(t, fmt.Sprintf("%T", m), decodelimit.Protobuf(data, reflect.TypeOf(m)), want)
}

func TestProtobuf(t *testing.T) {
	deep := &apiextensionsv1.JSONSchemaProps{}
	for range decodelimit.MaxDepth + 1 {
		deep = &apiextensionsv1.JSONSchemaProps{Not: deep}
	}
	checkMessage(t, deep, "max depth")
	checkMessage(t, &corev1.PodSpec{Overhead: corev1.ResourceList{"cpu": resource.MustParse("1e999999999")}}, "out of range")
	checkMessage(t, &corev1.PodStatus{StartTime: ptr.To(metav1.Unix(1<<40, 0))}, "years")
	checkMessage(t, &corev1.ServicePort{TargetPort: intstr.IntOrString{Type: 2}}, "IntOrString")
	checkMessage(t, &runtime.RawExtension{Raw: []byte("{")}, "valid JSON")
	wantError(t, "empty containers", decodelimit.Protobuf(bytes.Repeat([]byte{0x12, 0}, 200000), reflect.TypeFor[corev1.PodSpec]()), "too many items")
}

// The walk relies on struct tags, which the generated decoders do not use.
func TestProtobufAcceptsEveryKind(t *testing.T) {
	filler := randfill.NewWithSeed(1).NilChance(0).NumElements(1, 1).MaxDepth(20).Funcs(
		func(r *runtime.RawExtension, _ randfill.Continue) { r.Raw = []byte("{}") },
		func(*metav1.FieldsV1, randfill.Continue) {},
		func(s *apiextensionsv1.JSONSchemaProps, _ randfill.Continue) {
			leaf := apiextensionsv1.JSONSchemaProps{Default: &apiextensionsv1.JSON{Raw: []byte("1")}, Maximum: ptr.To(1.5)}
			s.Properties = map[string]apiextensionsv1.JSONSchemaProps{"a": leaf}
			s.Items = &apiextensionsv1.JSONSchemaPropsOrArray{Schema: &leaf}
		})
	for _, typ := range builtin.Scheme().AllKnownTypes() {
		if m, ok := reflect.New(typ).Interface().(marshaler); ok && !strings.Contains(typ.PkgPath(), "apiextensions/v1beta1") {
			filler.Fill(m)
			checkMessage(t, m, "")
		}
	}
}

// FuzzChecks requires that a Pod which passes the checks can be served as JSON and read back.
func FuzzChecks(f *testing.F) {
	f.Add([]byte(`{"spec":{"overhead":{"cpu":"1e100"}}}`))
	f.Add([]byte("\x0a\x07\x0a\x01a\x42\x02\x08\x01"))
	f.Add([]byte("a: &a [1]\nb: *a"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var pod corev1.Pod
		if decodelimit.Protobuf(data, podType) != nil || pod.Unmarshal(data) != nil {
			pod = corev1.Pod{}
			text, err := decodelimit.YAML(data)
			if err != nil || decodelimit.JSON(text, podType) != nil || json.Unmarshal(text, &pod) != nil {
				return
			}
		}
		served, err := json.Marshal(&pod)
		if err == nil {
			err = json.Unmarshal(served, &corev1.Pod{})
		}
		if err != nil {
			t.Fatal(err)
		}
	})
}
