package criconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"
)

// requests returns the JSON of the CRI requests for a pod spec in YAML, or the error's text.
func requests(t *testing.T, n *Node, spec string, a Attempt) (sandbox, container string) {
	t.Helper()
	p := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c"}}}}
	if err := yaml.UnmarshalStrict([]byte(spec), &p.Spec); err != nil {
		t.Fatal(err)
	}
	s, _, errSandbox := Sandbox(n, p, 0, nil)
	c, errContainer := Container(n, p, &p.Spec.Containers[0], a)
	rawSandbox, err1 := json.Marshal(s)
	rawContainer, err2 := json.Marshal(c)
	if err := errors.Join(errSandbox, errContainer, err1, err2); err != nil {
		return err.Error(), err.Error()
	}
	return string(rawSandbox), string(rawContainer)
}

func TestFieldsReachTheRuntime(t *testing.T) {
	const label = `"selinux_options":{"user":"u","role":"r","type":"t","level":"l"}`
	plainSandbox, plainContainer := requests(t, node(), `{}`, Attempt{})
	for _, tc := range []struct{ spec, sandbox, container string }{
		{`securityContext: {seLinuxOptions: {user: u, role: r, type: t, level: l}}`, label, label},
		{`containers: [{securityContext: {seLinuxOptions: {user: u, role: r, type: t, level: l}}}]`, "", label},
		{`securityContext: {sysctls: [{name: net/ipv4/conf/eth0.1/rp_filter, value: "1"}]}`, `"net.ipv4.conf.eth0/1.rp_filter":"1"`, ""},
		{`containers: [{stdin: true, stdinOnce: true, tty: true}]`, "", `"stdin":true,"stdin_once":true,"tty":true`},
		{`containers: [{lifecycle: {stopSignal: SIGRTMIN+1}}]`, "", fmt.Sprintf(`"stop_signal":%d`, runtimeapi.Signal_SIGNAL_SIGRTMINPLUS1)},
		{`containers: [{securityContext: {seccompProfile: {type: runtimedefault}}}]`, "", "unknown seccompProfile type"},
		{`ephemeralContainers: [{securityContext: {privileged: true}}]`, `"privileged":true`, ""},
		{`initContainers: [{ports: [{hostPort: 1}]}, {restartPolicy: Always, ports: [{hostPort: 2}]}]`, `"port_mappings":[{"host_port":2}]`, ""},
		{`resources: {limits: {memory: 4096}}`, `"memory_limit_in_bytes":4096`, `"memory_limit_in_bytes":4096`},
		{`securityContext: {supplementalGroupsPolicy: Strict}`, `"supplemental_groups_policy":1`, `"supplemental_groups_policy":1`},
		{`overhead: {memory: 8192}`, `"memory_limit_in_bytes":8192`, ""},
		{`containers: [{resources: {limits: {cpu: 1E}}}]`, "", `"cpu_quota":13743895347200,"cpu_shares":262144`},
		{`dnsConfig: {options: [{name: edns0}, {name: ndots, value: "2"}]}`, `"options":["ndots:2","edns0"]`, ""},
	} {
		sandbox, container := requests(t, node(), tc.spec, Attempt{})
		for _, r := range []struct{ got, plain, want string }{{sandbox, plainSandbox, tc.sandbox}, {container, plainContainer, tc.container}} {
			if r.want != "" && (!strings.Contains(r.got, r.want) || strings.Contains(r.plain, r.want)) {
				t.Errorf("%s does not add %s:\n%s", tc.spec, r.want, r.got)
			}
		}
	}
	const masked = `"masked_paths"`
	if _, c := requests(t, node(), `containers: [{securityContext: {procMount: Unmasked}}]`, Attempt{}); strings.Contains(c, masked) || !strings.Contains(plainContainer, masked) {
		t.Errorf("procMount has no effect: %s", c)
	}
}

// Windows options do not apply on Linux. seLinuxChangePolicy chooses between two ways to label
// volumes, and only CSI, iSCSI and Fibre Channel volumes have both.
func TestInapplicableFieldsChangeNothing(t *testing.T) {
	const windows = `windowsOptions: {runAsUserName: admin, hostProcess: true, gmsaCredentialSpec: a, gmsaCredentialSpecName: b}`
	wantSandbox, wantContainer := requests(t, node(), `{}`, Attempt{})
	sandbox, container := requests(t, node(), `{securityContext: {seLinuxChangePolicy: Recursive, `+windows+`}, containers: [{securityContext: {`+windows+`}}]}`, Attempt{})
	if sandbox != wantSandbox || container != wantContainer {
		t.Errorf("the requests changed:\n%s\n%s", sandbox, container)
	}
}

func TestRuntimeGetsTheCheckedIdentity(t *testing.T) {
	const nonRoot = `securityContext: {runAsNonRoot: true}`
	for _, tc := range []struct {
		spec  string
		image Attempt
		want  string
	}{
		{nonRoot, Attempt{}, "image will run as root"},
		{nonRoot, Attempt{UID: ptr.To[int64](1 << 32)}, "invalid user id"},
		{nonRoot, Attempt{UID: ptr.To[int64](5), Username: "root"}, `"run_as_user":{"value":5}`},
		{`securityContext: {runAsNonRoot: true, runAsUser: 4294967296}`, Attempt{}, "is not between"},
		{`{securityContext: {runAsNonRoot: true, runAsUser: 5}, containers: [{securityContext: {runAsUser: 0}}]}`, Attempt{}, "breaks non-root policy"},
		{`securityContext: {runAsGroup: 7}`, Attempt{}, `"run_as_user":{},"run_as_group":{"value":7}`},
	} {
		sandbox, got := requests(t, node(), tc.spec, tc.image)
		if !strings.Contains(got, tc.want) || strings.Contains(got, "run_as_username") || strings.Contains(sandbox, "run_as_group") {
			t.Errorf("%s: want %s, got\n%s\n%s", tc.spec, tc.want, sandbox, got)
		}
	}
}

func TestNodeDefaults(t *testing.T) {
	n := node()
	n.SeccompDefault, n.CgroupV2 = true, true
	for spec, want := range map[string]string{
		`{}`: `"seccomp":{}`, // RuntimeDefault is the zero value
		`securityContext: {seccompProfile: {type: Unconfined}}`: `"seccomp":{"profile_type":1}`,
	} {
		if _, got := requests(t, n, spec, Attempt{}); !strings.Contains(got, want) || !strings.Contains(got, `"memory.oom.group":"1"`) {
			t.Errorf("%s: %s", spec, got)
		}
	}
}
