package environ

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func FuzzExpandLimited(f *testing.F) {
	for _, seed := range []string{"", "$", "$$(A)", "$$$(A)", "$(A)$(B)", "$(A", "$()", "$($(A))", ")$($$", "$x$(A)$"} {
		f.Add(seed, uint8(8))
	}
	reference := regexp.MustCompile(`\$\$|\$\([^)]*\)`)
	lookup := Lookup([]Var{{"A", "<$(A)>"}})
	f.Fuzz(func(t *testing.T, s string, limit uint8) {
		want := reference.ReplaceAllStringFunc(s, func(match string) string {
			return cmp.Or(map[string]string{"$$": "$", "$(A)": "<$(A)>"}[match], match)
		})
		if got := Expand(s, lookup); got != want {
			t.Errorf("Expand(%q) = %q, want %q", s, got, want)
		}
		if _, err := ExpandLimited(s, lookup, int(limit)); (err != nil) != (len(want) > int(limit)) {
			t.Errorf("%q with limit %d: %v", s, limit, err)
		}
	})
}

func TestSizeLimits(t *testing.T) {
	large := strings.Repeat("x", 1<<20)
	src := sources()
	src.ConfigMap = func(string) (*corev1.ConfigMap, error) {
		return &corev1.ConfigMap{Data: map[string]string{"k": large}}, nil
	}
	var doubling, keys, prefixes corev1.Container
	for i := range 64 {
		name := fmt.Sprint("V", i)
		doubling.Env = append(doubling.Env, corev1.EnvVar{Name: "A", Value: "$(A)$(A)"})
		keys.Env = append(keys.Env, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{Key: "k"}}})
		prefixes.EnvFrom = append(prefixes.EnvFrom, corev1.EnvFromSource{Prefix: name, ConfigMapRef: &corev1.ConfigMapEnvSource{}})
	}
	for name, c := range map[string]*corev1.Container{"doubling": &doubling, "keys": &keys, "prefixes": &prefixes} {
		if _, err := Make(&corev1.Pod{}, c, src); err == nil || !strings.Contains(err.Error(), "exceeds 6 MiB") {
			t.Errorf("%s: %v", name, err)
		}
	}
	for words, fits := range map[int]bool{6: true, 7: false} {
		if _, err := ExpandCommand(slices.Repeat([]string{"$(A)"}, words), Lookup([]Var{{"A", large}})); (err == nil) != fits {
			t.Errorf("a command line of %d MiB: %v", words, err)
		}
	}
}

func TestReferences(t *testing.T) {
	var pod corev1.Pod
	err := yaml.UnmarshalStrict([]byte(`
resources: {limits: {memory: 300Mi}}
containers:
- name: c
  envFrom: [{secretRef: {name: missing, optional: true}}, {configMapRef: {name: missing, optional: true}}]
  env:
  - {name: A, valueFrom: {configMapKeyRef: {name: missing, key: k, optional: true}}}
  - {name: B, valueFrom: {secretKeyRef: {name: missing, key: k, optional: true}}}
  - {name: SECRET, valueFrom: {secretKeyRef: {name: sec, key: s}}}
  - {name: POD, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}
  - {name: OTHER, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi, containerName: other}}}
- {name: other, resources: {limits: {memory: 100Mi}}}`), &pod.Spec)
	if err != nil {
		t.Fatal(err)
	}
	src := sources()
	src.Services = nil
	got, err := Make(&pod, &pod.Spec.Containers[0], src)
	if want := []Var{{"SECRET", "hush"}, {"POD", "300"}, {"OTHER", "100"}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
