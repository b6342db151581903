package why

import (
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// Reader provides the objects of one namespace, and cluster-scoped ones.
type Reader interface {
	Deployment(name string) (*appsv1.Deployment, error)
	ReplicaSet(name string) (*appsv1.ReplicaSet, error)
	StatefulSet(name string) (*appsv1.StatefulSet, error)
	DaemonSet(name string) (*appsv1.DaemonSet, error)
	Job(name string) (*batchv1.Job, error)
	Pod(name string) (*corev1.Pod, error)
	Service(name string) (*corev1.Service, error)
	Claim(name string) (*corev1.PersistentVolumeClaim, error)
	Volume(name string) (*corev1.PersistentVolume, error)
	StorageClass(name string) (*storagev1.StorageClass, error)
	Node(name string) (*corev1.Node, error)
	Namespace(name string) (*corev1.Namespace, error)

	Deployments() ([]*appsv1.Deployment, error)
	StatefulSets() ([]*appsv1.StatefulSet, error)
	ReplicaSets(selector labels.Selector) ([]*appsv1.ReplicaSet, error)
	Pods(selector labels.Selector) ([]*corev1.Pod, error)
	Nodes() ([]*corev1.Node, error)
	EndpointSlices(service string) ([]*discoveryv1.EndpointSlice, error)
	Events(object types.UID) ([]*corev1.Event, error)

	// Sample returns the metadata of the first few objects of any resource.
	Sample(resource schema.GroupResource) ([]metav1.PartialObjectMetadata, error)
	// Log returns the last lines of a container's current or previous log.
	Log(pod, container string, previous bool) (string, error)
}
