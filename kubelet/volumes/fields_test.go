package volumes

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	authv1 "k8s.io/api/authentication/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/yaml"

	"github.com/skiff-k8s/skiff/host/mount"
	"github.com/skiff-k8s/skiff/kubelet/environ"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func decode[T any](t *testing.T, format string, args ...any) *T {
	t.Helper()
	out := new(T)
	must(t, yaml.UnmarshalStrict([]byte("{"+fmt.Sprintf(format, args...)+"}"), out))
	return out
}

// podWith returns a pod that mounts one volume, v. The arguments are additional YAML fields.
func podWith(t *testing.T, source, volumeMount, spec string) *corev1.Pod {
	t.Helper()
	return decode[corev1.Pod](t, `metadata: {name: p, namespace: ns, uid: u}, spec: {nodeName: node, serviceAccountName: sa, volumes: [{name: v, %s}],
 containers: [{name: c, resources: {limits: {memory: 64Mi}}, volumeMounts: [{name: v, mountPath: /v, %s}]}], %s}`, source, volumeMount, spec)
}

func setUp(t *testing.T, m *Manager, pod *corev1.Pod) string {
	t.Helper()
	_, err := m.Setup(t.Context(), pod)
	must(t, err)
	dir, err := m.Path(pod.UID, "v")
	must(t, err)
	return dir
}

func modeOf(t *testing.T, path string) os.FileMode {
	t.Helper()
	info, err := os.Stat(path)
	must(t, err)
	return info.Mode()
}

// describeMount returns the CRI mount of the pod's volume, or the error, as text.
func describeMount(t *testing.T, m *Manager, pod *corev1.Pod, recursiveReadOnly bool) string {
	if _, err := m.Setup(t.Context(), pod); err != nil {
		return err.Error()
	}
	env := []environ.Var{{Name: "LONG", Value: strings.Repeat("x", 3000)}}
	mounts, err := m.Mounts(pod, &pod.Spec.Containers[0], env, map[string]string{"v": "id"}, recursiveReadOnly)
	if err != nil {
		return err.Error()
	}
	c := mounts[0]
	return fmt.Sprintf("%s ro=%v rro=%v %v %v image=%s,%s,%s", c.ContainerPath, c.Readonly, c.RecursiveReadOnly, c.MountOptions, c.Propagation,
		c.Image.GetImage(), c.Image.GetUserSpecifiedImage(), c.ImageSubPath)
}

func TestMountFields(t *testing.T) {
	const empty = "emptyDir: {}"
	for _, tc := range []struct {
		source, mount string
		supported     bool
		want          string
	}{
		{empty, "", true, "/v ro=false rro=false [] PROPAGATION_PRIVATE"},
		{empty, "readOnly: true, subPath: new", true, "ro=true rro=false"},
		{empty, "readOnly: true, recursiveReadOnly: Enabled", true, "ro=true rro=true"},
		{empty, "readOnly: true, recursiveReadOnly: Enabled", false, "not supported by the runtime"},
		{empty, "readOnly: true, recursiveReadOnly: IfPossible", true, "ro=true rro=true"},
		{empty, "readOnly: true, recursiveReadOnly: IfPossible", false, "ro=true rro=false"},
		{empty, "mountPropagation: HostToContainer", true, "HOST_TO_CONTAINER"},
		{empty, "mountPropagation: Bidirectional", true, "BIDIRECTIONAL"},
		{empty, "subPathExpr: $(LONG)$(LONG)", true, "4096"},
		{"emptyDir: {medium: HugePages}", "", true, `"HugePages" is not supported`},
		{"downwardAPI: {}", "readOnly: false", true, "ro=true"},
		{"image: {reference: app}", "subPath: sub", true, "ro=true rro=false [] PROPAGATION_PRIVATE image=id,app,sub"},
	} {
		if got := describeMount(t, manager(t, &mount.Twin{}, nil, nil, nil), podWith(t, tc.source, tc.mount, ""), tc.supported); !strings.Contains(got, tc.want) {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestProjectionFields(t *testing.T) {
	const bundle = "metadata: {name: %[1]s, labels: {l: %[1]s}}, spec: {signerName: x/s, trustBundle: %[2]q}"
	client := fake.NewClientset(decode[certificatesv1.ClusterTrustBundle](t, bundle, "a", block("a")), decode[certificatesv1.ClusterTrustBundle](t, bundle, "b", block("b")))
	client.PrependReactor("create", "serviceaccounts", func(a clienttesting.Action) (bool, runtime.Object, error) {
		r := a.(clienttesting.CreateAction).GetObject().(*authv1.TokenRequest)
		r.Status.Token = fmt.Sprint(r.Spec.Audiences, *r.Spec.ExpirationSeconds)
		return true, r, nil
	})
	projected := func(source string) string { return "projected: {defaultMode: 0440, sources: [{" + source + "}]}" }
	// The mode and content of the file f, or a part of the error.
	cases := map[string]string{
		"downwardAPI: {defaultMode: 0400, items: [{path: f, fieldRef: {fieldPath: metadata.name}}]}":                                            "400 p",
		projected("downwardAPI: {items: [{path: f, mode: 0600, resourceFieldRef: {containerName: c, resource: limits.memory, divisor: 1Mi}}]}"): "600 64",

		projected("serviceAccountToken: {path: f, audience: aud, expirationSeconds: 2000000000}"):         "440 [aud] 2000000000",
		projected("clusterTrustBundle: {path: f, name: a}"):                                               "440 " + block("a"),
		projected("clusterTrustBundle: {path: f, name: none}"):                                            "not found",
		projected("clusterTrustBundle: {path: f, name: none, optional: true}"):                            "440 ",
		projected("clusterTrustBundle: {path: f, signerName: x/s, labelSelector: {matchLabels: {l: b}}}"): "440 " + block("b"),
		projected("clusterTrustBundle: {path: f, signerName: x/other, labelSelector: {}}"):                "no ClusterTrustBundle",
		projected("clusterTrustBundle: {path: f, signerName: x/s}"):                                       "labelSelector is not set",
		projected(""): "absent",
	}
	for _, source := range []string{"configMap: {defaultMode: 0440, name: %s}", "secret: {defaultMode: 0440, secretName: %s}", projected("configMap: {name: %s}"), projected("secret: {name: %s}")} {
		for fields, want := range map[string]string{
			"o": "440 1", "o, items: [{key: g, path: f, mode: 0600}]": "600 2", "o, items: [{key: none, path: f}]": "non-existent",
			"none": "not found", "none, optional: true": "absent",
		} {
			cases[fmt.Sprintf(source, fields)] = want
		}
	}
	for source, want := range cases {
		now := time.Now()
		m := manager(t, &mount.Twin{}, objects{"o": {"f": "1", "g": "2"}}, client, testclock.NewFakeClock(now))
		refresh, err := m.Setup(t.Context(), podWith(t, source, "", ""))
		got := "absent"
		if dir, _ := m.Path("u", "v"); err != nil {
			got = err.Error()
		} else if data, err := os.ReadFile(dir + "/f"); err == nil {
			got = fmt.Sprintf("%o %s", modeOf(t, dir+"/f"), data)
		}
		if !strings.Contains(got, want) || !refresh.IsZero() && !refresh.After(now) {
			t.Errorf("%s: got %q, want %q; refresh at %v", source, got, want, refresh)
		}
	}
}

func TestHostPathTypes(t *testing.T) {
	for kind, accepted := range map[string]string{
		"": "dir file socket none", "Directory": "dir", "DirectoryOrCreate": "dir none", "File": "file", "FileOrCreate": "file none",
		"Socket": "socket", "CharDevice": "", "BlockDevice": "",
	} {
		dir := t.TempDir()
		must(t, os.Mkdir(dir+"/dir", 0o700), os.WriteFile(dir+"/file", nil, 0o600), unix.Mknod(dir+"/socket", unix.S_IFSOCK, 0))
		for _, name := range []string{"dir", "file", "socket", "none"} {
			m := manager(t, &mount.Twin{}, nil, nil, nil)
			_, err := m.Setup(t.Context(), podWith(t, fmt.Sprintf("hostPath: {path: %s/%s, type: %q}", dir, name, kind), "", ""))
			if path, _ := m.Path("u", "v"); (path == dir+"/"+name) != strings.Contains(accepted, name) {
				t.Errorf("%s as %q: %q, %v", name, kind, path, err)
			}
		}
		if strings.HasSuffix(kind, "OrCreate") && modeOf(t, dir+"/none").IsDir() != (kind == "DirectoryOrCreate") {
			t.Errorf("%s created the wrong kind of file", kind)
		}
	}
}

func TestMemoryVolumeSize(t *testing.T) {
	for _, tc := range []struct {
		limit, spec string
		mebibytes   int64
	}{
		{"8Mi", "", 8},
		{"100E", "", 64},
		{"0", "resources: {limits: {memory: 100Mi}}", 100},
		{"0", "initContainers: [{name: i, restartPolicy: Always, resources: {limits: {memory: 6Mi}}}]", 70},
		{"0", "initContainers: [{name: i}]", 1024},
	} {
		table := &mount.Twin{}
		dir := setUp(t, manager(t, table, nil, nil, nil), podWith(t, "emptyDir: {medium: Memory, sizeLimit: "+tc.limit+"}", "", tc.spec))
		if got := table.Mounts[dir].Size; got != tc.mebibytes<<20 {
			t.Errorf("%+v: %d bytes", tc, got)
		}
	}
}

func TestProjectedSizeLimit(t *testing.T) {
	m := manager(t, &mount.Twin{}, objects{"o": {"k": strings.Repeat("x", 1<<20)}}, nil, nil)
	pod := podWith(t, "secret: {secretName: o}", "", "")
	copies := &corev1.SecretVolumeSource{SecretName: "o"}
	for i := range 63 {
		copies.Items = append(copies.Items, corev1.KeyToPath{Key: "k", Path: fmt.Sprint(i)})
	}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "copies", VolumeSource: corev1.VolumeSource{Secret: copies}})
	if _, err := m.Setup(t.Context(), pod); !errors.Is(err, errPayloadTooLarge) {
		t.Errorf("got %v", err)
	}
}

func TestSubPathKinds(t *testing.T) {
	m := manager(t, &mount.Twin{}, nil, nil, nil)
	pod := podWith(t, "emptyDir: {medium: Memory}", "", fmt.Sprintf("securityContext: {fsGroup: %d}", os.Getgid()))
	dir, outside := setUp(t, m, pod), t.TempDir()
	must(t, unix.Mkfifo(dir+"/fifo", 0o600), unix.Mknod(dir+"/socket", unix.S_IFSOCK, 0), os.Symlink(outside, dir+"/link"))
	for sub, want := range map[string]string{"new/dir": "/v ro=", "fifo": "/v ro=", "socket": "/v ro=", "link/new": "escapes"} {
		pod.Spec.Containers[0].VolumeMounts[0].SubPath = sub
		if got := describeMount(t, m, pod, true); !strings.Contains(got, want) {
			t.Errorf("%s: %s", sub, got)
		}
	}
	if got := modeOf(t, dir+"/new/dir").String(); got != "dgtrwxrwxrwx" {
		t.Errorf("a new subPath has mode %s", got)
	}
}

func TestRestartRepairsPodDirectories(t *testing.T) {
	m := manager(t, &mount.Twin{}, objects{"o": {"f": "1"}}, nil, nil)
	pod := podWith(t, "secret: {secretName: o}", "", "")
	dir := setUp(t, m, pod)
	created := modeOf(t, m.podsDir()).Perm()
	must(t, os.Chmod(m.podsDir(), 0o755), os.Remove(dir+"/..data/f"), unix.Mkfifo(dir+"/..data/f", 0o600))
	setUp(t, New(m.cfg), pod)
	if existing := modeOf(t, m.podsDir()).Perm(); created != 0o750 || existing != 0o750 {
		t.Errorf("a new directory has mode %v, an existing one %v", created, existing)
	}
	if got := read(t, dir+"/f"); got != "1" {
		t.Errorf("got %q", got)
	}
}

func TestDownwardAPIDefaultsToPodLimits(t *testing.T) {
	pod := podWith(t, "downwardAPI: {items: [{path: f, resourceFieldRef: {containerName: c, resource: limits.cpu}}]}", "", "resources: {limits: {cpu: 3}}")
	if got := read(t, setUp(t, manager(t, &mount.Twin{}, nil, nil, nil), pod)+"/f"); got != "3" {
		t.Errorf("got %q", got)
	}
}
