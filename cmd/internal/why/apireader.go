package why

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/pager"
	"k8s.io/utils/ptr"
)

const (
	logTimeout  = 10 * time.Second
	maxLogBytes = 16 << 10
)

type apiReader struct {
	ctx       context.Context
	client    kubernetes.Interface
	metadata  metadata.Interface
	namespace string
}

// APIReader reads from an API server until ctx is done.
func APIReader(ctx context.Context, client kubernetes.Interface, meta metadata.Interface, namespace string) Reader {
	return &apiReader{ctx, client, meta, namespace}
}

func (r *apiReader) Deployment(name string) (*appsv1.Deployment, error) {
	return r.client.AppsV1().Deployments(r.namespace).Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) ReplicaSet(name string) (*appsv1.ReplicaSet, error) {
	return r.client.AppsV1().ReplicaSets(r.namespace).Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) StatefulSet(name string) (*appsv1.StatefulSet, error) {
	return r.client.AppsV1().StatefulSets(r.namespace).Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) DaemonSet(name string) (*appsv1.DaemonSet, error) {
	return r.client.AppsV1().DaemonSets(r.namespace).Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) Job(name string) (*batchv1.Job, error) {
	return r.client.BatchV1().Jobs(r.namespace).Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) Pod(name string) (*corev1.Pod, error) {
	return r.client.CoreV1().Pods(r.namespace).Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) Service(name string) (*corev1.Service, error) {
	return r.client.CoreV1().Services(r.namespace).Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) Claim(name string) (*corev1.PersistentVolumeClaim, error) {
	return r.client.CoreV1().PersistentVolumeClaims(r.namespace).Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) Volume(name string) (*corev1.PersistentVolume, error) {
	return r.client.CoreV1().PersistentVolumes().Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) StorageClass(name string) (*storagev1.StorageClass, error) {
	return r.client.StorageV1().StorageClasses().Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) Node(name string) (*corev1.Node, error) {
	return r.client.CoreV1().Nodes().Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) Namespace(name string) (*corev1.Namespace, error) {
	return r.client.CoreV1().Namespaces().Get(r.ctx, name, metav1.GetOptions{})
}

func (r *apiReader) Deployments() ([]*appsv1.Deployment, error) {
	return listAll[*appsv1.Deployment](r.ctx, r.client.AppsV1().Deployments(r.namespace).List, metav1.ListOptions{})
}

func (r *apiReader) StatefulSets() ([]*appsv1.StatefulSet, error) {
	return listAll[*appsv1.StatefulSet](r.ctx, r.client.AppsV1().StatefulSets(r.namespace).List, metav1.ListOptions{})
}

func (r *apiReader) ReplicaSets(selector labels.Selector) ([]*appsv1.ReplicaSet, error) {
	return listAll[*appsv1.ReplicaSet](r.ctx, r.client.AppsV1().ReplicaSets(r.namespace).List, metav1.ListOptions{LabelSelector: selector.String()})
}

func (r *apiReader) Pods(selector labels.Selector) ([]*corev1.Pod, error) {
	return listAll[*corev1.Pod](r.ctx, r.client.CoreV1().Pods(r.namespace).List, metav1.ListOptions{LabelSelector: selector.String()})
}

func (r *apiReader) Nodes() ([]*corev1.Node, error) {
	return listAll[*corev1.Node](r.ctx, r.client.CoreV1().Nodes().List, metav1.ListOptions{})
}

func (r *apiReader) EndpointSlices(service string) ([]*discoveryv1.EndpointSlice, error) {
	return listAll[*discoveryv1.EndpointSlice](r.ctx, r.client.DiscoveryV1().EndpointSlices(r.namespace).List, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + service})
}

func (r *apiReader) Events(object types.UID) ([]*corev1.Event, error) {
	return listAll[*corev1.Event](r.ctx, r.client.CoreV1().Events(r.namespace).List, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("involvedObject.uid", string(object)).String()})
}

func listAll[Item, List runtime.Object](ctx context.Context, list func(context.Context, metav1.ListOptions) (List, error), opts metav1.ListOptions) ([]Item, error) {
	var items []Item
	pages := pager.New(func(ctx context.Context, opts metav1.ListOptions) (runtime.Object, error) { return list(ctx, opts) })
	err := pages.EachListItem(ctx, opts, func(item runtime.Object) error {
		items = append(items, item.(Item))
		return nil
	})
	return items, err
}

func (r *apiReader) Sample(resource schema.GroupResource) ([]metav1.PartialObjectMetadata, error) {
	group := metav1.APIGroup{Versions: []metav1.GroupVersionForDiscovery{{Version: "v1"}}}
	if resource.Group != "" {
		if err := r.client.Discovery().RESTClient().Get().AbsPath("/apis", resource.Group).Do(r.ctx).Into(&group); err != nil {
			return nil, err
		}
	}
	// A group's preferred version need not serve all of its resources.
	for _, v := range group.Versions {
		list, err := r.metadata.Resource(resource.WithVersion(v.Version)).Namespace(r.namespace).List(r.ctx, metav1.ListOptions{Limit: maxShown})
		if err == nil {
			return list.Items, nil
		}
		if !apierrors.IsNotFound(err) {
			return nil, err
		}
	}
	return nil, fmt.Errorf("the server does not serve %s", resource)
}

func (r *apiReader) Log(pod, container string, previous bool) (string, error) {
	ctx, cancel := context.WithTimeout(r.ctx, logTimeout)
	defer cancel()
	result := r.client.CoreV1().Pods(r.namespace).GetLogs(pod, &corev1.PodLogOptions{
		Container: container, Previous: previous, TailLines: ptr.To[int64](maxLogLines), LimitBytes: ptr.To[int64](maxLogBytes),
	}).Do(ctx)
	text, _ := result.Raw() // Error returns the same error with the server's message
	return string(text), result.Error()
}
