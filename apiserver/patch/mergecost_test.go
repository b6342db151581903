package patch

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestStrategicMergeCost(t *testing.T) {
	items := func(n int, format string) string {
		list := make([]string, n)
		for i := range list {
			list[i] = fmt.Sprintf(format, i)
		}
		return strings.Join(list, ",")
	}
	const long, variable = maxMergedItems + 1, `{"name":"v%d"}`
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "small"}, {Name: "large", Env: make([]corev1.EnvVar, long)}}}}
	for name, c := range map[string]struct {
		containers string
		rejected   bool
	}{
		"untouched long list": {`{"name":"large","image":"a"}`, false},
		"replaced long list":  {`{"name":"small","args":[` + items(long, `"%d"`) + `]}`, false},
		"many ordinary lists": {items(30, `{"name":"c%d","env":[`+items(300, variable)+`]}`), false},
		"retained keys":       {`{"name":"small","$retainKeys":["name"]}`, false},
		"long original":       {`{"name":"large","env":[{"name":"a"}]}`, true},
		"long patch":          {`{"name":"small","env":[` + items(long, variable) + `]}`, true},
		"long order":          {`{"name":"small","$setElementOrder/env":[` + items(long, variable) + `]}`, true},
		"repeated merge key":  {items(1000, `{"name":"small","env":[`+variable+`]}`), true},
	} {
		_, _, err := Strategic(pod, &corev1.Pod{}, []byte(`{"spec":{"containers":[`+c.containers+`]}}`), false)
		if c.rejected && !apierrors.IsRequestEntityTooLargeError(err) || !c.rejected && err != nil {
			t.Errorf("%s: got %v, want rejected = %t", name, err, c.rejected)
		}
	}
}

func TestStrategicMergeOfWrongTypes(t *testing.T) {
	for _, body := range []string{`{"spec":[{}]}`, `{"spec":{"containers":{"a":[1]}}}`, `{"spec":{"affinity":[{}]}}`, `{"metadata":{"labels":{"a":[1],"b":{"c":[]}}}}`, `{"metadata":{"finalizers":[{"a":[]}]}}`} {
		if _, _, err := Strategic(&corev1.Pod{}, &corev1.Pod{}, []byte(body), false); err == nil {
			t.Errorf("%s was accepted", body)
		}
	}
}
