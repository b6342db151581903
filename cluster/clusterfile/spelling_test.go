package clusterfile

import (
	"reflect"
	"strings"
	"testing"
)

func TestOrdinarySpellingsGiveTheSameResult(t *testing.T) {
	const clean = head + "network: {policy: true}\napiServer: {port: 7443}\nnodes:\n- {labels: {a: b}}\n- {labels: {a: b}, count: 10}\n"
	result := func(text string) *File {
		f, err := Parse("c.yaml", []byte(text))
		if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		f.decoder = nil
		return f
	}
	for _, edit := range [][]string{
		{"true", "True"}, {"true", "TRUE"}, {"true", "yes"}, {"true", "On"}, {"true", `"true"`},
		{"7443", `"7443"`}, {"7443", "7_443"}, {"7443", "0x1D13"}, {"10", "010"},
		{"\n", "\r\n"}, {"apiVersion", "\ufeffapiVersion"}, {"apiVersion", "---\napiVersion"}, {"10}\n", "10}\n---\n# end\n"},
		{"{labels: {a: b}}", "{labels: &l {a: b}}", "{a: b},", "*l,"},
		{"{labels: {a: b}}", "&n {labels: {a: b}}", "labels: {a: b},", "<<: [*n, {count: 2, labels: {c: d}}],"},
	} {
		if got := result(strings.NewReplacer(edit...).Replace(clean)); !reflect.DeepEqual(got, result(clean)) {
			t.Errorf("%q: got %+v", edit, got)
		}
	}
}

func TestNothingElseDisablesPolicies(t *testing.T) {
	for _, value := range []string{`""`, "~", `"null"`, "0", "1", "enabled", "tRue", "[]", "{}"} {
		if _, err := Parse("c.yaml", []byte(head+"network: {policy: "+value+"}")); err == nil || !strings.HasPrefix(err.Error(), "c.yaml:3: network.policy: ") {
			t.Errorf("%s: %v", value, err)
		}
	}
}
