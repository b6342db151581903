package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
)

// Exit statuses of skiff why.
const (
	whyHealthy = iota
	whyError
	whyBlocked
	whyInProgress
)

type whyCase struct {
	args     string
	manifest string
	status   int
	want     string // regular expression in which the dot also matches newlines
}

func whyObject(apiVersion, kind, metadata, body string) string {
	return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {name: %s}, %s}\n", apiVersion, kind, metadata, body)
}

// whyCases returns objects in many states. Only images from registry are pulled.
func whyCases(registry string) []whyCase {
	const (
		hello   = `image: "skiff.local/hello:v1", imagePullPolicy: Never, `
		mount   = hello + `volumeMounts: [{name: v, mountPath: /v}]`
		storage = `accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}, `
		nowhere = `nodeSelector: {disk: none}`
		never   = `restartPolicy: Never`
	)
	shell := func(script string) string {
		return fmt.Sprintf(`image: "test.local/shell:v1", imagePullPolicy: Never, command: [sh, -c, %q], `, script)
	}
	spec := func(container, rest string) string {
		return "spec: {terminationGracePeriodSeconds: 1, containers: [{name: c, " + container + "}], " + rest + "}"
	}
	pod := func(name, container, rest string) string { return whyObject("v1", "Pod", name, spec(container, rest)) }
	workload := func(kind, metadata, podSpec, rest string) string {
		app, _, _ := strings.Cut(metadata, ",")
		return whyObject("apps/v1", kind, metadata, fmt.Sprintf("spec: {selector: {matchLabels: {app: %s}}, template: {metadata: {labels: {app: %[1]s}}, %s}, %s}", app, podSpec, rest))
	}
	job := func(name, podSpec, rest string) string {
		return whyObject("batch/v1", "Job", name, "spec: {template: {"+podSpec+"}, "+rest+"}")
	}
	service := func(name, app, port string) string {
		return whyObject("v1", "Service", name, "spec: {selector: {app: "+app+"}, ports: [{port: 80, targetPort: "+port+"}]}")
	}
	claim := func(name, rest string) string {
		return whyObject("v1", "PersistentVolumeClaim", name, "spec: {"+storage+rest+"}")
	}
	uses := func(claim string) string {
		return "volumes: [{name: v, persistentVolumeClaim: {claimName: " + claim + "}}], "
	}
	claimTemplate := func(rest string) string {
		return "volumeClaimTemplates: [{metadata: {name: v}, spec: {" + storage + rest + "}}]"
	}
	namespace := func(metadata string) string { return whyObject("v1", "Namespace", metadata, "") }
	image := func(repository string) string { return `image: "` + registry + "/" + repository + `:v1"` }
	probe := func(kind string) string {
		return hello + kind + ": {tcpSocket: {port: 81}, periodSeconds: 1, failureThreshold: 1}"
	}

	return []whyCase{
		{"deploy/web", workload("Deployment", "web", spec(hello+"ports: [{name: http, containerPort: 8080}]", ""), ""), whyHealthy,
			`Deployment web.*ReplicaSet web-.*Pod web-.*ok +scheduling.*ok +volumes.*ok +pull.*ok +start.*ok +probes.*Healthy\.`},
		{"service web", service("web", "web", "http"), whyHealthy, `ok +endpoints.*Healthy\.`},
		{"statefulset.apps/db", workload("StatefulSet", "db", spec(mount, ""), claimTemplate("")), whyHealthy, `Healthy\.`},
		{"po/db-0", "", whyHealthy, `controlled by StatefulSet db`},
		{"pvc/v-db-0", "", whyHealthy, `bound to volume`},
		{"job/done", job("done", spec(shell("true"), never), ""), whyHealthy, `complete`},
		{"ns/default", "", whyHealthy, `not being deleted`},
		{"svc/port-number", service("port-number", "web", "80"), whyHealthy, `declared: http 8080/TCP.*warning at ports`},
		{"pod/slow-init", pod("slow-init", hello, "initContainers: [{name: i, "+shell("echo waiting for db; sleep 999")+"}]"), whyInProgress, `init container i has been running.*log: waiting for db`},

		{"deploy/quota -n full", namespace("full") + whyObject("v1", "ResourceQuota", "q, namespace: full", `spec: {hard: {pods: "0"}}`) +
			workload("Deployment", "quota, namespace: full", spec(hello, ""), ""), whyBlocked, `Raise the ResourceQuota.*at create \(ReplicaSet`},
		{"sts/insecure -n strict", namespace("strict, labels: {pod-security.kubernetes.io/enforce: restricted}") +
			workload("StatefulSet", "insecure, namespace: strict", spec(hello, ""), ""), whyBlocked, `violates PodSecurity.*enforce label.*at create`},
		{"job/account", job("account", spec(hello, never+", serviceAccountName: absent"), ""), whyBlocked, `Create the ServiceAccount.*at create`},
		{"deploy/paused", workload("Deployment", "paused", spec(hello, ""), "paused: true"), whyBlocked, `kubectl -n default rollout resume deployment/paused`},
		{"job/suspended", job("suspended", spec(hello, never), "suspend: true"), whyBlocked, `the Job is suspended`},
		{"job/failed", job("failed", spec(shell("echo bad input; exit 4"), never), "backoffLimit: 0"), whyBlocked, `BackoffLimitExceeded.*code 4.*log: bad input.*at start`},
		{"job/deadline", job("deadline", spec(hello, never+", "+nowhere), "activeDeadlineSeconds: 1"), whyBlocked, `higher activeDeadlineSeconds.*at completion`},
		{"ds/nowhere", workload("DaemonSet", "nowhere", spec(hello, nowhere), ""), whyBlocked, `no node is eligible`},

		{"rs/large", workload("ReplicaSet", "large", spec(hello+"resources: {requests: {cpu: 999}}", ""), "replicas: 25"), whyBlocked, `and 24 similar.*requests 999 cpu.*Lower the pod's requests.*at scheduling`},
		{"pod/selector", pod("selector", hello, nowhere), whyBlocked, `disk=none.*Label a node`},
		{"pod/taint", whyObject("v1", "Node", "offline, labels: {pool: gpu}", "spec: {taints: [{key: gpu, effect: NoSchedule}]}") +
			pod("taint", hello, "nodeSelector: {pool: gpu}"), whyBlocked, `gpu:NoSchedule.*Add a toleration`},
		{"pod/affinity", pod("affinity", hello, "affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: absent}}}]}}"), whyBlocked, `podAffinity requires`},
		{"pod/gated", pod("gated", hello, "schedulingGates: [{name: example.com/queue}]"), whyBlocked, `example.com/queue.*at scheduling`},
		{"pod/offline", pod("offline", hello, "nodeName: offline"), whyBlocked, `node offline is not ready.*at node`},

		{"pod/no-claim", pod("no-claim", mount, uses("absent")), whyBlocked, `Create the claim.*at volumes`},
		{"sts/no-class", workload("StatefulSet", "no-class", spec(mount, ""), claimTemplate("storageClassName: fast")), whyBlocked, `Pod no-class-0.*"fast" does not exist.*at binding \(PersistentVolumeClaim v-no-class-0`},
		{"pvc/unused", claim("unused", ""), whyBlocked, `no pod uses the claim`},
		{"pvc/static", claim("static", `storageClassName: ""`), whyBlocked, `Create a PersistentVolume`},
		{"pvc/no-volume", claim("no-volume", "volumeName: absent"), whyBlocked, `volume absent does not exist`},
		{"pvc/consumer", claim("consumer", "") + pod("consumer", mount, uses("consumer")+nowhere), whyBlocked, `Label a node.*at scheduling \(Pod consumer`},
		{"pod/no-configmap", pod("no-configmap", mount, "volumes: [{name: v, configMap: {name: absent}}]"), whyBlocked, `Create the ConfigMap.*at volumes`},
		{"pod/host-path", pod("host-path", mount, "volumes: [{name: v, hostPath: {path: /skiff-absent, type: Directory}}]"), whyBlocked, `Create the path.*at volumes`},

		{"deploy/no-tag", workload("Deployment", "no-tag", spec(image("absent"), ""), ""), whyBlocked, `Correct the image name or tag.*at pull`},
		{"pod/private", pod("private", image("private"), ""), whyBlocked, `valid credentials.*at pull`},
		{"pod/bad-name", pod("bad-name", image("UPPER"), ""), whyBlocked, `Correct the image reference`},
		{"pod/never", pod("never", image("absent")+", imagePullPolicy: Never", ""), whyBlocked, `skiff image load`},

		{"pod/no-secret", pod("no-secret", hello+"envFrom: [{secretRef: {name: absent}}]", ""), whyBlocked, `Create the Secret.*at start`},
		{"pod/no-key", pod("no-key", hello+"env: [{name: A, valueFrom: {configMapKeyRef: {name: kube-root-ca.crt, key: absent}}}]", ""), whyBlocked, `Add the key`},
		{"pod/root", pod("root", shell("true")+"securityContext: {runAsNonRoot: true}", ""), whyBlocked, `runAsUser`},
		{"pod/no-command", pod("no-command", hello+"command: [/absent]", ""), whyBlocked, `executable that exists`},
		{"pod/crash", pod("crash", shell(`printf '\033[2Jfatal\n'; exit 3`), ""), whyBlocked, `code 3.*log: \\x1b\[2Jfatal.*at start`},
		{"pod/exits", pod("exits", shell("true"), ""), whyBlocked, `use a Job`},
		{"pod/init", pod("init", hello, "initContainers: [{name: i, "+shell("exit 5")+"}]"), whyBlocked, `init container i exited with code 5`},
		{"pod/oom", pod("oom", shell("x=x; while true; do x=$x$x; done")+"resources: {limits: {memory: 32Mi}}", never), whyBlocked, `out of memory \(limit 32Mi`},
		{"pod/liveness", pod("liveness", probe("livenessProbe"), ""), whyBlocked, `killed for failing its liveness probe.*Point the probe.*at probes`},
		{"pod/readiness-gate", pod("readiness-gate", hello, "readinessGates: [{conditionType: example.com/lb}]"), whyBlocked, `gate example.com/lb`},

		{"svc/unready", service("unready", "unready", "8080") + pod("unready, labels: {app: unready}", probe("readinessProbe"), ""), whyBlocked, `no ready endpoints.*readiness probe.*Point the probe.*at probes \(Pod unready`},
		{"svc/typo", service("typo", "webb", "80"), whyBlocked, `closest pod, web-.*at selector`},
		{"svc/port-name", service("port-name", "web", "https"), whyBlocked, `targetPort https/TCP.*at ports`},
		{"svc/zero", service("zero", "zero", "80") + workload("Deployment", "zero", spec(hello, ""), "replicas: 0"), whyBlocked, `Scale up.*Deployment zero`},
		{"svc/manual", whyObject("v1", "Service", "manual", "spec: {ports: [{port: 80}]}"), whyBlocked, `Add a selector.*at endpoints`},

		// TestWhy deletes these.
		{"pod/held", pod("held, finalizers: [example.com/hold]", hello, nowhere), whyBlocked, `example.com/hold.*at deletion`},
		{"pvc/in-use", claim("in-use", "") + pod("user", mount, uses("in-use")+"nodeName: offline"), whyBlocked, `still used by pods: user`},
		{"ns/old", namespace("old") + whyObject("coordination.k8s.io/v1", "Lease", "held, namespace: old, finalizers: [example.com/hold]", ""), whyBlocked, `example.com/hold.*-n old edit leases.coordination.k8s.io/held`},

		{"deploy/absent", "", whyError, `^skiff: Deployment "absent" not found in namespace "default"`},
		{"secret/x", "", whyError, `unsupported kind "secret"`},
	}
}

// check runs skiff why with only the given environment.
func (w whyCase) check(t *testing.T, c *cluster, env ...string) {
	t.Helper()
	want := regexp.MustCompile("(?s)" + w.want)
	eventually(t, 2*time.Minute, fmt.Sprintf("why %s should exit with %d and print %q", w.args, w.status, w.want), func() error {
		cmd := exec.CommandContext(t.Context(), c.skiff, strings.Fields("why "+w.args)...)
		cmd.Env = append(env, "HOME="+filepath.Join(c.dir, "no-home"))
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != w.status || !want.Match(out) {
			return fmt.Errorf("%v\n%s", err, out)
		}
		t.Logf("\n%s", out)
		return nil
	})
}

func TestWhy(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/v2/private/"):
			http.Error(w, `{"errors":[{"code":"UNAUTHORIZED","message":"authentication required"}]}`, http.StatusUnauthorized)
		case r.URL.Path != "/v2/":
			http.Error(w, `{"errors":[{"code":"MANIFEST_UNKNOWN","message":"manifest unknown"}]}`, http.StatusNotFound)
		}
	}))
	t.Cleanup(registry.Close)
	address := registry.Listener.Addr().String()
	c := upWith(t, "--plain-http-registry", address)
	c.loadShell(t)

	cases := whyCases(address)
	const rbac = "rbac.authorization.k8s.io/v1"
	manifest := whyObject(rbac, "Role", "limited", "rules: [{apiGroups: [apps], resources: [deployments, replicasets], verbs: [get, list]}]") +
		whyObject(rbac, "RoleBinding", "limited", "roleRef: {kind: Role, name: limited}, subjects: [{kind: User, name: limited}]")
	for _, w := range cases {
		manifest += w.manifest
	}
	file := filepath.Join(t.TempDir(), "objects.yaml")
	if err := os.WriteFile(file, []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}
	c.k(t, "create", "-f", file)
	c.k(t, "delete", "--wait=false", "pod/held", "pvc/in-use", "ns/old")

	admin := filepath.Join(c.dir, "kubeconfig")
	for _, w := range cases {
		t.Run(w.args, func(t *testing.T) { w.check(t, c, "KUBECONFIG="+admin) })
	}

	config, err := clientcmd.LoadFromFile(admin)
	if err != nil {
		t.Fatal(err)
	}
	current := config.Contexts[config.CurrentContext]
	config.Contexts["full"] = current.DeepCopy()
	config.Contexts["full"].Namespace = "full"
	config.AuthInfos["limited"] = config.AuthInfos[current.AuthInfo].DeepCopy()
	config.AuthInfos["limited"].Impersonate = "limited"
	current.AuthInfo = "limited"
	limited := filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*config, limited); err != nil {
		t.Fatal(err)
	}
	for name, w := range map[string]whyCase{
		"forbidden pods":     {"deploy/web --kubeconfig " + limited, "", whyError, `cannot read pods.*forbidden.*Unknown:`},
		"forbidden target":   {"svc/web --kubeconfig " + limited, "", whyError, `cannot read Service.*forbidden`},
		"context":            {"deploy/quota --context full --kubeconfig " + limited, "", whyBlocked, `exceeded quota`},
		"unknown context":    {"deploy/web --context absent", "", whyError, `context.*absent`},
		"missing kubeconfig": {"deploy/web --kubeconfig " + limited + ".absent", "", whyError, `no such file`},
		"local fallback":     {"deploy/paused", "", whyBlocked, `kubectl --kubeconfig=\S+ -n default rollout`},
		"two clusters":       {"deploy/web --name a --context b", "", whyError, `cannot be combined`},
	} {
		t.Run(name, func(t *testing.T) { w.check(t, c, "SKIFF_DATA_DIR="+c.dir) })
	}

	t.Run("old events are ignored after the fix", func(t *testing.T) {
		c.k(t, "create", "configmap", "absent")
		whyCase{"pod/no-configmap --data-dir " + c.dir, "", whyHealthy, `Healthy\.`}.check(t, c, "KUBECONFIG="+limited)
	})
}
