package volumes

import (
	"context"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/skiff-k8s/skiff/host/mount"
)

type runtimeFeatures struct {
	runtimeapi.RuntimeServiceClient
	mountOptions bool
}

func (r runtimeFeatures) Status(context.Context, *runtimeapi.StatusRequest, ...grpc.CallOption) (*runtimeapi.StatusResponse, error) {
	return &runtimeapi.StatusResponse{Features: &runtimeapi.RuntimeFeatures{MountOptions: r.mountOptions}}, nil
}

const (
	writableClaim = "persistentVolumeClaim: {claimName: p-v}"
	readOnlyClaim = "persistentVolumeClaim: {claimName: p-v, readOnly: true}"
)

// localVolume returns a manager that sees the claim p-v bound to a new directory.
func localVolume(t *testing.T, claimMeta, volumeSpec string) (*Manager, string) {
	t.Helper()
	dir := t.TempDir()
	must(t, os.Mkdir(dir+"/sub", 0o700), os.WriteFile(dir+"/file", nil, 0o600))
	pv := decode[corev1.PersistentVolume](t, "metadata: {name: pv}, spec: {claimRef: {uid: claim}, %s}", strings.ReplaceAll(volumeSpec, "DIR", dir))
	if pv.Spec.PersistentVolumeSource == (corev1.PersistentVolumeSource{}) {
		pv.Spec.Local = &corev1.LocalVolumeSource{Path: dir}
	}
	return manager(t, &mount.Twin{}, nil, fake.NewClientset(pv,
		decode[corev1.PersistentVolumeClaim](t, "metadata: {name: p-v, namespace: ns, uid: claim, %s}, spec: {volumeName: pv}, status: {phase: Bound}", claimMeta),
		decode[corev1.Node](t, "metadata: {name: node, labels: {zone: a}}")), nil), dir
}

func TestClaimFields(t *testing.T) {
	const affinity = "nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: [%s]}]}]}}"
	for name, tc := range map[string]struct {
		source, claim, pv, mount, want string
		oldRuntime                     bool
	}{
		"writable":              {source: writableClaim, want: "ro=false"},
		"read-only claim":       {source: readOnlyClaim, want: "ro=true"},
		"read-only hostPath":    {source: readOnlyClaim, pv: "hostPath: {path: DIR}", want: "ro=true"},
		"read-only subPath":     {source: readOnlyClaim, mount: "subPath: sub", want: "ro=true"},
		"read-only new subPath": {source: readOnlyClaim, mount: "subPath: new", want: "cannot be created in a read-only volume"},
		"mountOptions":          {source: writableClaim, pv: `mountOptions: [ro, "noexec,nosuid"]`, want: "ro=true rro=false [noexec nosuid]"},
		"rw mount option":       {source: readOnlyClaim, pv: "mountOptions: [rw]", want: "ro=true rro=false []"},
		"unknown mount option":  {source: writableClaim, pv: "mountOptions: [hard]", want: `mountOptions: "hard"`},
		"old runtime":           {source: writableClaim, pv: "mountOptions: [noexec]", oldRuntime: true, want: "does not support noexec"},
		"block":                 {source: writableClaim, pv: "volumeMode: Block", want: "volumeMode Block is not supported"},
		"fsType":                {source: writableClaim, pv: "local: {path: DIR/file, fsType: ext4}", want: "(local.fsType) is not supported"},
		"this node":             {source: writableClaim, pv: fmt.Sprintf(affinity, "a"), want: "ro=false"},
		"another node":          {source: writableClaim, pv: fmt.Sprintf(affinity, "b"), want: "nodeAffinity check failed"},
		"deleted claim":         {source: writableClaim, claim: `deletionTimestamp: "2026-01-01T00:00:00Z"`, want: "is being deleted"},
		"own ephemeral claim":   {source: "ephemeral: {}", claim: "ownerReferences: [{uid: u, controller: true}]", want: "ro=false"},
		"claim of another pod":  {source: "ephemeral: {}", claim: "ownerReferences: [{uid: other, controller: true}]", want: "pod is not owner"},
		"claim without owner":   {source: "ephemeral: {}", want: "pod is not owner"},
	} {
		m, _ := localVolume(t, tc.claim, tc.pv)
		m.cfg.Runtime = runtimeFeatures{mountOptions: !tc.oldRuntime}
		if got := describeMount(t, m, podWith(t, tc.source, tc.mount, ""), true); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestReadWriteOncePod(t *testing.T) {
	m, _ := localVolume(t, "", "accessModes: [ReadWriteOncePod]")
	first, second := podWith(t, writableClaim, "", ""), podWith(t, writableClaim, "", "")
	second.UID = "second"
	setUp(t, m, first)
	if got := describeMount(t, m, second, true); !strings.Contains(got, "already in use") {
		t.Errorf("second pod: %s", got)
	}
	must(t, m.Teardown(first.UID))
	setUp(t, m, second)
}

func TestClaimFSGroup(t *testing.T) {
	m, dir := localVolume(t, "", "")
	outside := t.TempDir() + "/file"
	must(t, os.WriteFile(outside, nil, 0o600), os.Symlink(outside, dir+"/link"))
	for _, step := range []struct {
		source, policy string
		phase          corev1.PodPhase
		want           os.FileMode
	}{
		{readOnlyClaim, "Always", corev1.PodPending, 0o600},
		{writableClaim, "OnRootMismatch", corev1.PodPending, 0o660},
		{writableClaim, "OnRootMismatch", corev1.PodPending, 0o600},
		{writableClaim, "Always", corev1.PodPending, 0o660},
		{writableClaim, "Always", corev1.PodRunning, 0o600}, // after a kubelet restart
	} {
		pod := podWith(t, step.source, "", fmt.Sprintf("securityContext: {fsGroup: %d, fsGroupChangePolicy: %s}", os.Getgid(), step.policy))
		pod.Status.Phase = step.phase
		setUp(t, m, pod)
		if got := modeOf(t, dir+"/file"); got != step.want || modeOf(t, outside) != 0o600 {
			t.Errorf("%+v: mode %v, behind the link %v", step, got, modeOf(t, outside))
		}
		must(t, m.Teardown(pod.UID), os.Chmod(dir+"/file", 0o600))
	}
}

func TestUnsupportedSourcesAreNamed(t *testing.T) {
	const implemented = " hostPath local emptyDir secret configMap downwardAPI projected image ephemeral persistentVolumeClaim "
	for kind, persistent := range map[reflect.Type]bool{reflect.TypeFor[corev1.VolumeSource](): false, reflect.TypeFor[corev1.PersistentVolumeSource](): true} {
		for field := range kind.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if strings.Contains(implemented, " "+name+" ") {
				continue
			}
			source, pv := name+": {}", ""
			if persistent {
				source, pv = writableClaim, source
			}
			m, _ := localVolume(t, "", pv)
			if got := describeMount(t, m, podWith(t, source, "", ""), true); !strings.Contains(got, "volume type "+name+" is not supported") {
				t.Errorf("%s.%s: %s", kind, name, got)
			}
		}
	}
}
