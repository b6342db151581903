package pods

import (
	"context"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/skiff-k8s/skiff/internal/panics"
)

const (
	sourceAnnotation = "kubernetes.io/config.source"
	hashAnnotation   = "kubernetes.io/config.hash"
	mirrorAnnotation = "kubernetes.io/config.mirror"
	seenAnnotation   = "kubernetes.io/config.seen"
)

func isStatic(pod *corev1.Pod) bool {
	s := pod.Annotations[sourceAnnotation]
	return s != "" && s != "api" && pod.Annotations[mirrorAnnotation] == ""
}

func isMirror(pod *corev1.Pod) bool { return pod.Annotations[mirrorAnnotation] != "" }

// fromAPI removes the annotations that the kubelet reserves for static and orphaned pods. With
// them, a user's pod would escape eviction, storage limits and status reporting.
func fromAPI(pod *corev1.Pod) *corev1.Pod {
	if !isStatic(pod) && pod.Annotations[orphanAnnotation] == "" {
		return pod
	}
	out := *pod
	out.Annotations = maps.Clone(pod.Annotations)
	delete(out.Annotations, sourceAnnotation)
	delete(out.Annotations, orphanAnnotation)
	return &out
}

// readMirror lets a static pod continue from the status that the previous kubelet wrote to its
// mirror. Static pods run before the API server answers, so their status is not written until then.
func (w *worker) readMirror(pod *corev1.Pod) {
	if w.mirrorRead || !isStatic(pod) {
		return
	}
	w.m.mu.Lock()
	w.mirrorRead = w.m.apiReady
	w.m.mu.Unlock()
	if !w.mirrorRead {
		return
	}
	mirror := w.m.apiPod(pod)
	switch {
	case !w.ended && mirror != nil && mirror.Status.Phase == corev1.PodRunning && mirror.Annotations[mirrorAnnotation] == pod.Annotations[hashAnnotation]:
		w.status, w.inherited = nil, &mirror.Status
	case w.status != nil:
		w.m.writer.set(pod, *w.status, false)
	}
}

// mirrorChanges returns the static pods that need a mirror, and the mirrors to delete.
func (m *Manager) mirrorChanges() (want map[string]*corev1.Pod, stale []*corev1.Pod) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.apiReady {
		return nil, nil
	}
	want = map[string]*corev1.Pod{}
	for _, p := range m.static {
		want[p.Namespace+"/"+p.Name] = p
	}
	for _, p := range m.api {
		if !isMirror(p) {
			continue
		}
		key := p.Namespace + "/" + p.Name
		if s := want[key]; s != nil && p.DeletionTimestamp == nil && p.Annotations[mirrorAnnotation] == s.Annotations[hashAnnotation] {
			delete(want, key)
			m.writer.again(s.UID)
		} else if s != nil || m.fileDone || m.sources[p.Annotations[sourceAnnotation]] {
			stale = append(stale, p)
		}
	}
	return want, stale
}

// syncMirrors makes a mirror of each static pod and deletes those without one.
func (m *Manager) syncMirrors(ctx context.Context) {
	if m.cfg.Client == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	want, stale := m.mirrorChanges()
	zero := int64(0)
	for _, p := range stale {
		uid := p.UID
		err := m.cfg.Client.CoreV1().Pods(p.Namespace).Delete(ctx, p.Name, metav1.DeleteOptions{GracePeriodSeconds: &zero, Preconditions: &metav1.Preconditions{UID: &uid}})
		if err != nil && !apierrors.IsNotFound(err) {
			m.log.Warn("delete stale mirror pod", "pod", p.Namespace+"/"+p.Name, "error", err)
		}
	}
	for _, p := range want {
		if err := m.createMirror(ctx, p); err != nil && !apierrors.IsAlreadyExists(err) {
			m.log.Warn("create mirror pod", "pod", p.Namespace+"/"+p.Name, "error", err)
		}
	}
}

func (m *Manager) createMirror(ctx context.Context, p *corev1.Pod) error {
	c := p.DeepCopy()
	c.UID, c.ResourceVersion, c.Status = "", "", corev1.PodStatus{}
	c.Annotations[mirrorAnnotation] = p.Annotations[hashAnnotation]
	if n := m.cfg.Node(); n != nil {
		yes := true
		c.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: n.Name, UID: n.UID, Controller: &yes}}
	}
	_, err := m.cfg.Client.CoreV1().Pods(p.Namespace).Create(ctx, c, metav1.CreateOptions{})
	return err
}

// mirrorsChanged has the mirrors brought in line. Must hold mu.
func (m *Manager) mirrorsChanged() {
	ctx := m.ctx
	m.wg.Add(1)
	go func() {
		defer m.wg.Done()
		// The next read of the manifests retries.
		_ = panics.Call(m.log, "kubelet-pods", func() error { m.syncMirrors(ctx); return nil })
	}()
}
