package sim

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

const claims = "persistentvolumeclaims"

func TestStatefulSetClaimRetention(t *testing.T) {
	createSet := func(s scenario, policy string) {
		s.create("statefulsets", `{metadata: {name: s}, spec: {replicas: 3, podManagementPolicy: Parallel, %s,
			persistentVolumeClaimRetentionPolicy: {%s}, volumeClaimTemplates: [{metadata: {name: v}, spec: %s}]}}`, workload, policy, claimSpec)
	}
	runScenarios(t, 0, map[string]func(scenario){
		"other-controller": func(s scenario) {
			uid := s.create("configmaps", `{metadata: {name: m}}`)
			createSet(s, "whenDeleted: Delete, whenScaled: Delete")
			s.send("PATCH", claims+"/v-s-1", fmt.Sprintf(`{metadata: {ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: m, uid: %q, controller: true}]}}`, uid))
			s.wantEvent("ConflictingController")
			s.send("PATCH", "statefulsets/s", `{spec: {replicas: 1}}`)
			s.wantNames(claims, "v-s-0 v-s-1")
			s.send("DELETE", "statefulsets/s", "")
			s.wantNames(claims, "v-s-1")
		},
		"changed-to-retain": func(s scenario) {
			createSet(s, "whenDeleted: Delete")
			s.send("PATCH", "statefulsets/s", `{spec: {replicas: 1}}`)
			s.send("PATCH", "statefulsets/s", `{spec: {persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain}}}`)
			s.send("DELETE", "statefulsets/s", "")
			s.wantNames(claims, "v-s-0 v-s-1 v-s-2")
		},
		"orphaned": func(s scenario) {
			createSet(s, "whenDeleted: Delete")
			s.send("DELETE", "statefulsets/s", `{apiVersion: v1, kind: DeleteOptions, propagationPolicy: Orphan}`)
			s.wantNames(claims, "v-s-0 v-s-1 v-s-2")
		},
	})
}

func TestDeletionRules(t *testing.T) {
	runScenarios(t, 1, map[string]func(scenario){
		"unserved-owner": func(s scenario) {
			const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
			const definition = definitions + "/widgets.example.com"
			s.send("POST", definitions, widgets)
			uid := s.create("widgets", `{apiVersion: example.com/v1, kind: Widget, metadata: {name: w}}`)
			s.create("secrets", `{metadata: {name: s, ownerReferences: [{apiVersion: example.com/v1, kind: Widget, name: w, uid: %q}]}}`, uid)
			s.send("PATCH", definition, strings.Replace(widgets, `"served":true`, `"served":false`, 1))
			time.Sleep(10 * time.Second)
			s.wantNames("secrets", "s")
			s.send("PATCH", definition, widgets)
			time.Sleep(10 * time.Second)
			s.send("DELETE", definition, "")
			s.wantNames("secrets", "")
		},
		"suspended-job": func(s scenario) {
			s.create("jobs", `{metadata: {name: j}, spec: {backoffLimit: 0, parallelism: 2, %s}}`, jobTemplate)
			for _, change := range []string{"parallelism: 1", "suspend: true", "suspend: false"} {
				s.send("PATCH", "jobs/j", "{spec: {"+change+"}}")
			}
			s.want("jobs/j", "status.failed", "")
			s.want("jobs/j", "status.active", "1")
		},
		"replacing-cronjob": func(s scenario) {
			uid := s.create("cronjobs", `{metadata: {name: c}, spec: {schedule: "* * * * *", concurrencyPolicy: Replace, jobTemplate: {spec: {%s}}}}`, jobTemplate)
			time.Sleep(time.Minute)
			s.create("jobs", `{metadata: {name: manual, ownerReferences: [{apiVersion: batch/v1, kind: CronJob, name: c, uid: %q, controller: true}]}, spec: {%s}}`, uid, jobTemplate)
			time.Sleep(time.Minute)
			s.want("jobs/manual", "status.active", "1")
		},
		"claim-of-finished-pod": func(s scenario) {
			s.create(claims, `{metadata: {name: c}, spec: %s}`, claimSpec)
			s.create("pods", `{metadata: {name: p}, spec: {nodeName: node-0, restartPolicy: Never,
				containers: [{name: c, image: i, args: [exit, "0"]}], volumes: [{name: v, persistentVolumeClaim: {claimName: c}}]}}`)
			s.send("DELETE", claims+"/c", "")
			s.wantNames(claims, "c")
			s.send("DELETE", "pods/p", "")
			s.wantNames(claims, "")
		},
		"ephemeral-volume": func(s scenario) {
			s.create("pods", `{metadata: {name: p}, spec: {nodeName: node-0, %s, volumes: [{name: v, ephemeral: {volumeClaimTemplate: {spec: %s}}}]}}`, containers, claimSpec)
			s.want(claims+"/p-v", "spec.resources.requests.storage", "1Gi")
			s.send("DELETE", "pods/p", `{apiVersion: v1, kind: DeleteOptions, propagationPolicy: Foreground}`)
			s.wantNames(claims, "")
			s.wantNames("pods", "")
		},
		"tolerations": func(s scenario) {
			for name, seconds := range map[string]int64{"long": math.MaxInt64, "short": 20} {
				s.create("pods", `{metadata: {name: %s}, spec: {%s, tolerations: [{key: old, operator: Exists},
					{key: new, operator: Exists, effect: NoExecute, tolerationSeconds: %d}]}}`, name, containers, seconds)
			}
			time.Sleep(30 * time.Second)
			const node = "/api/v1/nodes/node-0"
			s.send("PATCH", node, `{spec: {taints: [{key: old, effect: NoExecute, timeAdded: "1999-01-01T00:00:00Z"}, {key: new, effect: NoExecute}]}}`)
			s.wantNames("pods", "long short")
			time.Sleep(20 * time.Second)
			s.wantNames("pods", "long")
			s.send("PATCH", node, `{spec: {taints: null}}`)
		},
	})
}

func TestNoEvictionWhenEveryNodeIsDown(t *testing.T) {
	runScenarios(t, 2, map[string]func(scenario){"outage": func(s scenario) {
		for _, node := range []string{"node-0", "node-1"} {
			s.send("PATCH", "/api/v1/nodes/"+node, `{metadata: {labels: {topology.kubernetes.io/zone: `+node+`}}}`)
			s.create("pods", `{metadata: {name: %s}, spec: {nodeName: %[1]s, %s}}`, node, containers)
			s.cluster.PowerOff(node)
			time.Sleep(30 * time.Second)
		}
		time.Sleep(7 * time.Minute)
		s.wantNames("pods", "node-0 node-1")
		s.want("pods", "items.metadata.deletionTimestamp", "")
	}})
}
