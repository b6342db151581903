package sim

import (
	"fmt"
	"strings"
	"testing"
)

func TestExtremeNumbers(t *testing.T) {
	const onePod = `{metadata: {name: q}, spec: {hard: {pods: "1"}}}`
	runScenarios(t, 1, map[string]func(scenario){
		"negative-history": func(s scenario) {
			s.create("statefulsets", `{metadata: {name: s}, spec: {replicas: 0, revisionHistoryLimit: -1, %s}}`, workload)
			s.send("PATCH", "statefulsets/s", `{spec: {template: {metadata: {labels: {v: two}}}}}`)
			s.want("controllerrevisions", "items.metadata.labels.a", "b b")
		},
		"parallel-replicas": func(s scenario) {
			s.create("resourcequotas", onePod)
			s.create("statefulsets", `{metadata: {name: s}, spec: {replicas: 2147483647, podManagementPolicy: Parallel, %s}}`, workload)
			s.wantNames("pods", "s-0")
		},
		"ordinals": func(s scenario) {
			s.create("statefulsets", `{metadata: {name: s}, spec: {replicas: 3, ordinals: {start: 2147483647}, %s}}`, workload)
			s.want("statefulsets/s", "status.readyReplicas", "3")
		},
		"deployment-replicas": func(s scenario) {
			s.create("resourcequotas", onePod)
			s.create("deployments", `{metadata: {name: d}, spec: {replicas: 2147483647, %s}}`, workload)
			s.want("deployments/d", "status.readyReplicas", "1")
		},
		"surge": func(s scenario) {
			s.create("deployments", `{metadata: {name: d}, spec: {replicas: 2, strategy: {rollingUpdate: {maxSurge: 2147483647}}, %s}}`, workload)
			s.want("deployments/d", "status.readyReplicas", "2")
		},
		"job": func(s scenario) {
			s.create("resourcequotas", onePod)
			s.create("jobs", `{metadata: {name: j}, spec: {completions: 2147483647, parallelism: 2147483647, activeDeadlineSeconds: 9223372036854775807, %s}}`, jobTemplate)
			s.want("jobs/j", "status.active", "1")
		},
		"failing-pods": func(s scenario) {
			s.create("replicasets", `{metadata: {name: r}, spec: {%s}}`, strings.Replace(workload, "image: i", `image: i, args: [exit, "1"]`, 1))
			if n := len(s.values("pods", "items.metadata.name")); n < 2 || n > 30 {
				s.Errorf("%d pods failed in a row", n)
			}
		},
	})
}

func TestOneObjectSpoilsNoSharedResult(t *testing.T) {
	runScenarios(t, 1, map[string]func(scenario){
		"endpoints": func(s scenario) {
			for name, ip := range map[string]string{"bad": "127.0.0.1", "good": "10.1.0.1"} {
				s.create("pods", `{metadata: {name: %s, labels: {a: b}}, spec: {%s}}`, name, containers)
				s.send("PATCH", "pods/"+name+"/status", fmt.Sprintf(`{status: {podIP: %s, podIPs: [{ip: %[1]s}]}}`, ip))
			}
			s.create("services", `{metadata: {name: s}, spec: {selector: {a: b}, ports: [{port: 80}]}}`)
			s.want("endpoints/s", "subsets.addresses.ip", "10.1.0.1")
			s.want("endpointslices", "items.endpoints.addresses", "10.1.0.1")
		},
		"foreign-pod": func(s scenario) {
			uid := s.create("replicasets", `{metadata: {name: r}, spec: {replicas: 0, %s}}`, workload)
			// The unknown second owner keeps the garbage collector away.
			s.create("/api/v1/namespaces/default/pods", `{metadata: {name: p, labels: {a: b}, ownerReferences: [
				{apiVersion: apps/v1, kind: ReplicaSet, name: r, uid: %q, controller: true},
				{apiVersion: example.com/v1, kind: Unknown, name: u, uid: u}]}, spec: {%s}}`, uid, containers)
			s.send("PATCH", "replicasets/r", `{spec: {replicas: 1}}`)
			s.want("pods", "items.status.phase", "Running")
		},
		"budget": func(s scenario) {
			s.create("poddisruptionbudgets", `{metadata: {name: b}, spec: {minAvailable: 0, selector: {}}}`)
			s.create("pods", `{metadata: {name: unlabeled}, spec: {%s}}`, containers)
			s.want("poddisruptionbudgets/b", "status.currentHealthy", "1")
		},
	})
}
