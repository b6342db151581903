package property

import (
	"math"
	"strings"
	"time"
)

// The boundary values. Addresses and host names are from ranges reserved for documentation.
var (
	// From the most extreme inwards.
	highIntegers = []int64{math.MaxInt64, math.MaxInt32, 1e9, 100000, 86400, 65535, 3600, 511, 100}
	lowIntegers  = []int64{math.MinInt64, math.MinInt32, -1, 0, 1}
	// 9223372037 seconds overflow a time.Duration; 1<<55 seconds wrap to zero.
	integers = []int64{0, 0, 1, 1, 2, 3, -1, -1, 80, 100, 511, 600, 30000, 32767, 65535, 86400, 100000, 1e9,
		math.MaxInt32, math.MaxInt32, math.MaxInt32 - 1, math.MinInt32, 1 << 32, 9223372037, 1 << 55, math.MaxInt64, math.MinInt64}
	floats = []float64{0, 1, -1, 0.1, 1e19, 1e21, math.MaxFloat64, -math.MaxFloat64, math.SmallestNonzeroFloat64}

	quantities = []string{"0", "0", "1", "1n", "1m", "-1", "1.5", "2Mi", "1Gi", "8Ei", "9223372036854775807", "9223372036854775807m",
		"9223372036854775808", "18446744073709551616", "1e100"}
	intOrStrings = []string{"0%", "1%", "99%", "100%", "101%", "2147483647%", "9223372036854775807%", "99999999999999999999%", "http", "missing", ""}
	instants     = []time.Time{{}, time.Unix(0, 0), time.Unix(-1, 0), time.Date(1, 1, 2, 0, 0, 0, 0, time.UTC),
		time.Date(1999, 12, 31, 23, 59, 0, 0, time.UTC), time.Date(2000, 1, 1, 0, 30, 0, 0, time.UTC), time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)}
	documents = []string{`{}`, `[]`, `null`, `0`, `-1`, `1e308`, `9223372036854775807`, `""`, `"a"`, `true`, `[null]`, `{"a":null}`, `{"spec":null}`,
		`{"spec":{"template":null}}`, `{"spec":{"template":{"$patch":"replace"}}}`, `{"spec":{"replicas":null,"selector":null}}`, `{"$ref":"#/a"}`}

	longLabel = strings.Repeat("a", 63)
	longName  = strings.Repeat(longLabel+".", 3) + longLabel[:61]

	words = []string{"", "", "a", "web", "node-0", "default", "0", "-1", "2147483647", "9223372036854775807", "true", "*", " ", ".", "A_b", "a.example",
		"example.com/a", "a\nb", "a\x00b", "\u007f", "ü☃😀", `"'\`, "%s%d", "$(A)$(A)$(", "{}", "null", "[null]", longLabel, longName, strings.Repeat("a", 253), strings.Repeat("x", 2000)}
	addresses = []string{"192.0.2.1", "192.0.2.10", "198.51.100.1", "198.51.100.255", "203.0.113.7", "0.0.0.0", "255.255.255.255", "127.0.0.1", "192.000.002.001",
		"::", "::1", "2001:db8::1", "2001:DB8:0::1", "::ffff:192.0.2.1", "None"}
	prefixes = []string{"0.0.0.0/0", "0.0.0.0/1", "128.0.0.0/1", "0.0.0.0/32", "255.255.255.255/32", "192.0.2.0/24", " 192.0.2.0/25 ", "192.0.2.1/24", "198.51.100.0/31",
		"198.51.100.0/24", "::/0", "::/128", "8000::/1", "2001:db8::/32", "2001:db8::/64", "2001:db8::1/128", "::ffff:192.0.2.0/120"}
	objectNames = []string{"web", "web-0", "web-2147483647", "web-99999999999999999999", "c", "http", "node-0", "0", longLabel[:52], longLabel, longName}
	paths       = []string{"a", "a/b", "a/", "./a", ".", "a//b", "/a", "a..b", longName + "xyz"}
	indexes     = []string{"0", "0-1", "0,2", "1-99999", "0-2147483646", "2147483646"}
	resources   = []string{"cpu", "memory", "pods", "storage", "ephemeral-storage", "hugepages-2Mi", "hugepages-0", "hugepages-8Ei", "example.com/gpu", "requests.cpu", "limits.memory", "count/pods"}
	jsonPaths   = []string{".spec", ".spec.a", ".spec.a[0]", ".spec.a[-1]", ".spec.a[*].b", ".spec.a[::0]", "..a", ".", ".spec[", ".spec.a[?(@.b==1)]", ".status.a", ".metadata.name"}
	labelKeys   = []string{"app", "kubernetes.io/hostname", "topology.kubernetes.io/zone", "kubernetes.io/os", "kubernetes.io/service-name", "pod-template-hash", "controller-revision-hash",
		"batch.kubernetes.io/job-completion-index", "apps.kubernetes.io/pod-index", "pod-security.kubernetes.io/enforce", longName + "/" + longLabel}

	// wordsByField holds values that suit a field, or the keys of a map, by its JSON name.
	wordsByField = map[string][]string{
		"ip": addresses, "address": addresses, "addresses": addresses, "clusterIP": addresses, "clusterIPs": addresses, "externalIPs": addresses,
		"loadBalancerIP": addresses, "hostIP": addresses, "podIP": addresses, "nameservers": addresses,
		"cidr": prefixes, "cidrs": prefixes, "except": prefixes, "podCIDR": prefixes, "podCIDRs": prefixes, "loadBalancerSourceRanges": prefixes,
		"name": objectNames, "hostname": objectNames, "subdomain": objectNames, "serviceName": objectNames, "nodeName": objectNames,
		"path": paths, "subPath": paths, "subPathExpr": paths, "mountPath": paths,
		"completedIndexes": indexes, "failedIndexes": indexes, "succeededIndexes": indexes,
		"limits": resources, "requests": resources, "capacity": resources, "allocatable": resources, "hard": resources, "used": resources, "max": resources, "min": resources,
		"jsonPath": jsonPaths, "specReplicasPath": jsonPaths, "statusReplicasPath": jsonPaths, "labelSelectorPath": jsonPaths,
		"labels": labelKeys, "matchLabels": labelKeys, "topologyKey": labelKeys, "key": labelKeys, "matchLabelKeys": labelKeys,
		"status":       {"True", "False", "Unknown"},
		"operator":     {"In", "NotIn", "Exists", "DoesNotExist"},
		"finalizers":   {"orphan", "foregroundDeletion", "example.com/a", "batch.kubernetes.io/job-tracking"},
		"externalName": {"a.example.", "alias.default.svc.cluster.local", "web.default.svc.cluster.local", longName},
		"schedule":     {"* * * * *", "0 0 30 2 *", "0 0 29 2 *", "@every 1ns", "@every -1s", "@every 2562047h", "@yearly", "*/2147483647 * * * *", ", * * * *", "TZ="},
		"timeZone":     {"UTC", "Pacific/Apia", "Australia/Lord_Howe"},
		"format":       {"int32", "int64", "byte", "date-time", "duration", "float", "unknown"},
		"expression":   {"true", "false", "1/0 == 1", "object.missing == 1", "params.data.a == 'b'", "oldObject.spec == null", "null", "Object{}", "[]"},
		"annotations": {"deployment.kubernetes.io/revision", "deployment.kubernetes.io/desired-replicas", "deployment.kubernetes.io/max-replicas",
			"deprecated.daemonset.template.generation", "deprecated.deployment.rollback.to", "controller.kubernetes.io/pod-deletion-cost",
			"batch.kubernetes.io/job-completion-index", "batch.kubernetes.io/job-index-failure-count", "service.kubernetes.io/topology-mode",
			"endpoints.kubernetes.io/last-change-trigger-time", "volume.kubernetes.io/selected-node", "pv.kubernetes.io/bind-completed",
			"autoscaling.alpha.kubernetes.io/metrics", "autoscaling.alpha.kubernetes.io/behavior", "node.alpha.kubernetes.io/ttl",
			"local-path.skiff.dev/orders", "local-path.skiff.dev/report", "skiff.dev/load-balancer-addresses", "skiff.dev/load-balancer-share"},
	}
)
