package cacher

import (
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
)

func TestPanicsOfOneObjectAreContained(t *testing.T) {
	w := start(t)
	r := podResource()
	panicOn := func(name string, obj runtime.Object) {
		if obj.(*corev1.Pod).Name == name {
			panic(name)
		}
	}
	r.Default = func(obj runtime.Object) { panicOn("undecodable", obj) }
	r.Fields = func(obj runtime.Object) fields.Set { panicOn("unselectable", obj); return nil }
	if err := w.set.Add("pods", r); err != nil {
		t.Fatal(err)
	}
	w.pods = w.cache(t, "pods")
	selecting, err := w.pods.Watch(t.Context(), WatchOptions{Selection: Selection{Fields: fields.OneTermEqualSelector("spec.nodeName", "n")}})
	if err != nil {
		t.Fatal(err)
	}
	defer selecting.Stop()
	if _, err := w.pods.Create(t.Context(), pod("ns", "undecodable"), 0); !apierrors.IsBadRequest(err) {
		t.Errorf("create: got %v, want a bad request", err)
	}
	w.create(t, pod("ns", "unselectable"))
	if e := next(t, selecting); e.Err == nil {
		t.Errorf("got %+v, want an error event", e)
	}
	w.create(t, pod("ns", "good"))
	if l, err := w.pods.List(t.Context(), ListOptions{}); err != nil || len(l.Items) != 2 {
		t.Errorf("got %+v, %v, want the two decodable pods", l, err)
	}
}

func TestHistoryOfSharedObjectsIsBoundedInBytes(t *testing.T) {
	w := start(t, func(c *Config) { c.History = 1 << 20 })
	w.pods.ListerWatcher()
	p := pod("ns", "a")
	p.Annotations = map[string]string{"a": strings.Repeat("a", 256<<10)}
	w.create(t, p)
	for i := range 20 {
		w.relabel(t, "ns", "a", strconv.Itoa(i))
	}
	if err := w.set.Follows(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.pods.mu.Lock()
	defer w.pods.mu.Unlock()
	if n := len(w.pods.history.changes); n > 4 {
		t.Errorf("a history of 1 MiB holds %d objects of 256 KiB", n)
	}
}
