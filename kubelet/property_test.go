package kubelet_test

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/record"

	"github.com/skiff-k8s/skiff/api"
	"github.com/skiff-k8s/skiff/apiserver/servertest"
	"github.com/skiff-k8s/skiff/host/mount"
	"github.com/skiff-k8s/skiff/kubelet"
	"github.com/skiff-k8s/skiff/kubelet/internal/fakecri"
	"github.com/skiff-k8s/skiff/test/property"
)

const podDependencies = `
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: default}, automountServiceAccountToken: false}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {a: b}}
- {apiVersion: v1, kind: Secret, metadata: {name: web}, stringData: {a: b}}
`

// TestPropertyKubelet runs generated pods on the whole kubelet with a fake runtime. After each change an
// ordinary pod must still start.
func TestPropertyKubelet(t *testing.T) {
	t.Parallel()
	property.Run(t, func(r *property.Round) {
		server, runtime, dir, hostPath := servertest.Full(t), fakecri.Start(t), t.TempDir(), t.TempDir()
		runtime.AddImage("img:1", nil, "")
		runtime.Set(func() {
			runtime.Started = func(c *fakecri.Container) {
				if c.Name == "init" {
					runtime.Exit(c, 0, "Completed")
				}
			}
		})
		c := property.Client{Generator: property.NewGenerator(r),
			Transport: server.Transport(&user.DefaultInfo{Name: "admin", Groups: []string{user.SystemPrivilegedGroup}})}
		for _, obj := range c.Parse(podDependencies) {
			r.Must(c.Create(obj))
		}
		client, err := kubernetes.NewForConfig(server.Admin())
		r.Must(err)
		k, err := kubelet.New(kubelet.Config{
			NodeName: "node-0", Client: client, RuntimeEndpoint: runtime.Endpoint(), NodeIPs: []string{"127.0.0.1"}, ClusterDNS: []string{"127.0.0.1"}, MaxPods: 1000,
			Capacity: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1000")},
			RootDir:  filepath.Join(dir, "kubelet"), PodLogsDir: filepath.Join(dir, "logs"), ContainerLogsDir: "-", ResolvConf: "-", CgroupMount: "-",
			Mounts: &mount.Twin{}, Recorder: &record.FakeRecorder{}, Logger: slog.Default(),
		})
		r.Must(err)
		r.Start(t, "kubelet", k.Run)
		<-k.Ready()

		count := 0
		create := func(obj api.Object) error {
			count++
			if obj.SetName(obj.GetName() + strconv.Itoa(count)); len(obj.GetName()) > 253 {
				obj.SetName(obj.GetName()[len(obj.GetName())-253:])
			}
			confine(obj.(*corev1.Pod), hostPath)
			return c.Create(obj)
		}
		running := func(obj api.Object) bool {
			pod, ok := c.Get(obj).(*corev1.Pod)
			return ok && pod.Status.Phase == corev1.PodRunning
		}
		checkProgress := func() {
			canary := c.Parse(`[{apiVersion: v1, kind: Pod, metadata: {name: canary}, spec: {tolerations: [{operator: Exists}], containers: [{name: canary, image: "img:1"}]}}]`)[0]
			r.Must(create(canary))
			r.Await("an ordinary pod to run", func() bool { return running(canary) })
			c.Delete(canary, "")
			r.Await("an ordinary pod to be removed", func() bool { return c.Get(canary) == nil })
		}

		ran := 0
		for _, example := range c.Examples("Pod") {
			c.NextStream()
			var pods []api.Object
			if r.Seed == 1 { // they are the same for every seed
				pods = c.Extremes(example)
			}
			for range 12 {
				pods = append(pods, c.New(example))
			}
			pods = slices.DeleteFunc(pods, func(pod api.Object) bool { return create(pod) != nil })
			checkProgress()
			for _, pod := range pods {
				if running(pod) {
					ran++
				}
				c.Vary(pod, property.Pick(c.Generator, []string{"", "status", "resize", "ephemeralcontainers"}))
			}
			for i, container := range runtime.Containers("c") {
				if i%2 == 0 && runtime.Running(container) {
					runtime.Exit(container, int32(i%3), "Error")
				}
			}
			checkProgress()
			for _, pod := range pods {
				c.Delete(pod, "")
			}
		}
		checkProgress()
		if ran == 0 {
			r.Failf("no generated pod ran")
		}
	})
}

// confine binds a pod to the node and keeps it away from the host's files and from all addresses but
// loopback. Updates cannot change these fields.
func confine(pod *corev1.Pod, hostPath string) {
	pod.Spec.NodeName = "node-0"
	for _, v := range pod.Spec.Volumes {
		if v.HostPath != nil {
			v.HostPath.Path = hostPath
		}
	}
	loopback := func(http *corev1.HTTPGetAction, tcp *corev1.TCPSocketAction) {
		if http != nil {
			http.Host = "127.0.0.1"
		}
		if tcp != nil {
			tcp.Host = "127.0.0.1"
		}
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for _, p := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
			if p == nil {
				continue
			}
			if p.GRPC != nil { // it has no host field
				p.GRPC, p.Exec = nil, &corev1.ExecAction{Command: []string{"x"}}
			}
			loopback(p.HTTPGet, p.TCPSocket)
		}
		if c.Lifecycle != nil {
			for _, h := range []*corev1.LifecycleHandler{c.Lifecycle.PostStart, c.Lifecycle.PreStop} {
				if h != nil {
					loopback(h.HTTPGet, h.TCPSocket)
				}
			}
		}
	}
}
