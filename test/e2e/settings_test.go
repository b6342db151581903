package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestSettingsChangeARunningCluster(t *testing.T) {
	c := upWith(t, "--without", "kube-scheduler", "--nodes", "2")
	dir := t.TempDir()
	policy, log, scheduler := filepath.Join(dir, "policy.yaml"), filepath.Join(dir, "audit.log"), filepath.Join(dir, "scheduler.yaml")
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(policy, "---\n{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}")
	write(scheduler, "{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, profiles: [{schedulerName: custom}]}")
	up := func(args ...string) *exec.Cmd {
		return exec.Command(c.skiff, append([]string{"up", "--detach", "--data-dir", c.dir}, args...)...)
	}

	change := up("--without", "", "--audit-policy-file", "policy.yaml", "-f", "-")
	change.Dir, change.Env = dir, append(os.Environ(), "SKIFF_AUDIT_LOG_PATH="+log)
	change.Stdin = strings.NewReader(`apiVersion: skiff.dev/v1alpha1
kind: Cluster
kubelet: {extraArgs: {max-pods: 42}}
scheduler: {extraArgs: {config: scheduler.yaml}}
controllerManager: {extraArgs: {leader-elect-lease-duration: 33s}}
`)
	if out, err := change.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	c.k(t, "wait", "--timeout=60s", "--for=jsonpath={.status.capacity.pods}=42", "nodes", "--all")
	c.k(t, "wait", "--timeout=60s", "--for=jsonpath={.spec.leaseDurationSeconds}=33", "-n", "kube-system", "lease/kube-controller-manager")
	c.k(t, "wait", "--timeout=60s", "--for=create", "serviceaccount/default")
	c.k(t, "run", "p", "--image=skiff.local/hello:v1", `--overrides={"spec":{"schedulerName":"custom"}}`)
	c.k(t, "wait", "--timeout=60s", "--for=condition=PodScheduled", "pod/p")

	node := c.pid(t, "node")
	write(policy, "---\n{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}")
	c.up(t)
	eventually(t, time.Minute, "the edited audit policy should apply", func() error {
		if text, err := os.ReadFile(log); !strings.Contains(string(text), `"level":"Metadata"`) {
			return fmt.Errorf("log: %q, %v", text, err)
		}
		return nil
	})

	controlPlane := c.pid(t, "control-plane")
	for _, flag := range []string{
		"--pod-cidr=10.77.0.0/16", "--node-name=other", "--without=kubelet", "--container-runtime-endpoint=unix:///none.sock",
		"--kubelet-arg=nope=1", "--kube-scheduler-arg=kubeconfig=x", "--kube-controller-manager-arg=controllers=nope", "--kube-apiserver-arg=secure-port=1",
		"--etcd-servers=http://127.0.0.1:1",
	} {
		name, _, _ := strings.Cut(flag, "=")
		oneLine(t, up("--proxy-mode=iptables", flag), []string{name})
	}
	c.up(t)
	if c.pid(t, "node") != node || c.pid(t, "control-plane") != controlPlane {
		t.Error("a process restarted although its settings did not change")
	}
}
