package kubelet

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"

	"github.com/skiff-k8s/skiff/host/cgroup"
	"github.com/skiff-k8s/skiff/kubelet/stats"
)

// fieldCase runs script in a pod with spec. want is a part of the script's output, or of the
// message with which the container waits.
type fieldCase struct{ image, spec, script, want string }

func fieldCases(m *machine) map[string]fieldCase {
	const (
		ids     = `echo $(id -u):$(id -g)`
		procSys = `grep -c ' /proc/sys ' /proc/self/mounts` // 1 where it is read-only
		nonRoot = `securityContext: {runAsNonRoot: true}`
	)
	var namespaces []string
	for _, kind := range []string{"net", "pid", "ipc"} {
		link, err := os.Readlink("/proc/self/ns/" + kind)
		if err != nil {
			m.Fatal(err)
		}
		namespaces = append(namespaces, link)
	}
	strict := fieldCase{"", `securityContext: {runAsUser: 5, runAsGroup: 6, supplementalGroupsPolicy: Strict}`, `id -G`, "<6>"}
	if strings.Contains(m.Name(), "containerd-1.6") {
		strict.want = "does not support Strict"
	}
	return map[string]fieldCase{
		"no-user":              {"", nonRoot, ids, "image will run as root"},
		"only-group-in-image":  {":1000", `containers: [{` + nonRoot + `}]`, ids, "container has runAsNonRoot"},
		"named-user":           {"user", nonRoot, ids, "non-numeric user"},
		"wrapping-user":        {"4294967296", nonRoot, ids, "container has runAsNonRoot"},
		"user-not-in-passwd":   {"1234", `securityContext: {runAsNonRoot: true, runAsGroup: 7}`, ids, "<1234:7>"},
		"group-and-named-user": {"user", `containers: [{securityContext: {runAsGroup: 7}}]`, ids, "<1000:7>"},
		"strict-groups":        strict,
		"pod-fields": {"", `{hostnameOverride: a.b, shareProcessNamespace: true, securityContext: {runAsGroup: 7, fsGroup: 8, supplementalGroups: [9],
  seccompProfile: {type: RuntimeDefault}, sysctls: [{name: net/ipv4/tcp_keepalive_time, value: "123"}]}}`,
			`id -u; id -G; hostname; cat /proc/sys/net/ipv4/tcp_keepalive_time; grep Seccomp: /proc/self/status; grep -q Seccomp /proc/1/cmdline || echo shared`,
			"<0 7 8 9 a.b 123 Seccomp: 2 shared>"},
		"container-fields": {"", `{hostname: h, subdomain: s, setHostnameAsFQDN: true, containers: [{workingDir: /data,
  securityContext: {capabilities: {drop: [ALL], add: [KILL]}, allowPrivilegeEscalation: false, seccompProfile: {type: RuntimeDefault}}}]}`,
			`hostname; pwd; grep -E 'CapEff|NoNewPrivs|Seccomp:' /proc/self/status; grep -q Seccomp /proc/1/cmdline && echo private`,
			"<h.s.default.svc.cluster.local /data CapEff: 0000000000000020 NoNewPrivs: 1 Seccomp: 2 private>"},
		"terminal": {"", `containers: [{stdin: true, tty: true}]`, `busybox readlink /proc/1/fd/0; ` + procSys, "</dev/pts/0 1>"},
		"open-stdin-and-proc": {"", `containers: [{stdin: true, securityContext: {procMount: Unmasked}}]`,
			`busybox timeout 1 busybox cat || echo waits; ` + procSys, "<waits 0>"},
		"volume-group": {"", `{securityContext: {runAsUser: 5, runAsGroup: 6}, volumes: [{name: v, persistentVolumeClaim: {claimName: ` + claimWithGroup(m, "77") + `}}],
  containers: [{volumeMounts: [{name: v, mountPath: /v}]}]}`, `id -G`, "<6 77>"},
		"host-namespaces": {"", `{hostNetwork: true, hostPID: true, hostIPC: true, containers: [{securityContext: {privileged: true}}]}`,
			`for n in net pid ipc; do busybox readlink /proc/self/ns/$n; done; mount -t tmpfs none /data && echo privileged`,
			"<" + strings.Join(namespaces, " ") + " privileged>"},
	}
}

// claimWithGroup returns the name of a bound claim whose volume is annotated with a group.
func claimWithGroup(m *machine, gid string) string {
	var pv corev1.PersistentVolume
	pv.Name, pv.Annotations = "shared", map[string]string{"pv.beta.kubernetes.io/gid": gid}
	pv.Spec.HostPath, pv.Spec.ClaimRef = &corev1.HostPathVolumeSource{Path: m.TempDir()}, &corev1.ObjectReference{UID: "claim"}
	var claim corev1.PersistentVolumeClaim
	claim.Name, claim.Namespace, claim.UID = "shared", "default", "claim"
	claim.Spec.VolumeName, claim.Status.Phase = pv.Name, corev1.ClaimBound
	if err := errors.Join(m.api.Tracker().Add(&pv), m.api.Tracker().Add(&claim)); err != nil {
		m.Fatal(err)
	}
	return claim.Name
}

func TestFieldsOnEachRuntime(t *testing.T) {
	eachRuntimeConcurrently(t, func(m *machine) {
		m.startKubelet(func(c *Config) {
			c.Capacity = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("3Gi")}
			c.Reserved = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}
		})
		m.pod("writer", func(p *corev1.Pod) {
			p.Spec.Containers[0] = m.container("c", "busybox dd if=/dev/zero of=/big bs=1M count=3; sleep 100000")
			p.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceEphemeralStorage: resource.MustParse("1Mi")}
		})
		base, cases := busybox(m, "first"), fieldCases(m)
		for name, tc := range cases {
			m.pod(name, func(p *corev1.Pod) {
				p.Spec.RestartPolicy = corev1.RestartPolicyNever
				p.Spec.Containers[0] = m.container("c", `echo \<$(`+tc.script+`)\> >/dev/termination-log`)
				if tc.image != "" {
					p.Spec.Containers[0].Image = m.registry + "/busybox:" + name
					m.push(p.Spec.Containers[0].Image, configured(m, base, func(c *v1.ConfigFile) { c.Config.User = tc.image }))
				}
				if err := yaml.UnmarshalStrict([]byte(tc.spec), &p.Spec); err != nil {
					m.Fatal(err)
				}
			})
		}
		for name, tc := range cases {
			got := containerMessage(m.wait("has a result", name, func(p *corev1.Pod) bool { return containerMessage(p) != "" }))
			if !strings.Contains(got, tc.want) {
				m.Errorf("%s: got %q, want %q", name, got, tc.want)
			}
		}
		m.wait("is evicted for its writable layer", "writer", func(p *corev1.Pod) bool {
			return p.Status.Reason == "Evicted" && strings.Contains(p.Status.Message, "limit of containers 1Mi")
		})
		if got := podsMemoryLimit(m); got != fmt.Sprintln(int64(2<<30)) {
			m.Errorf("pods may use %q bytes, want the capacity without the reserved memory", got)
		}
		if f, err := stats.New(stats.Config{CRI: m.cri}).ImageFs(m.Context()); err != nil || f == nil || *f.CapacityBytes == 0 {
			m.Errorf("image file system: %+v, %v", f, err)
		}
	})
}

func podsMemoryLimit(m *machine) string {
	groups, err := cgroup.Open("/sys/fs/cgroup")
	if err != nil {
		m.Fatal(err)
	}
	file := "memory.limit_in_bytes"
	if groups.V2() {
		file = "memory.max"
	}
	raw, err := os.ReadFile(filepath.Join(groups.Path("memory", m.cgroup+"/kubepods"), file))
	if err != nil {
		m.Fatal(err)
	}
	return string(raw)
}

func containerMessage(p *corev1.Pod) string {
	for _, st := range p.Status.ContainerStatuses {
		switch {
		case st.State.Terminated != nil:
			return st.State.Terminated.Reason + " " + st.State.Terminated.Message
		case st.State.Waiting != nil:
			return st.State.Waiting.Message
		}
	}
	return ""
}
