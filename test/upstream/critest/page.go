package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/skiff-k8s/skiff/test/upstream/outcome"
)

// page is docs/critest.md, all of it computed.
func page(r outcome.Results, causes map[string]string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `# CRI validation (critest)

These are the results of critest %s (sigs.k8s.io/cri-tools) on the standalone built-in runtime, `+"`skiff containers`"+`.
Tests run in parallel. The streaming tests run twice, over SPDY and over WebSocket.

The test images are [locally built stand-ins](../test/upstream/images/critest.go). The suite is unmodified except for one
constant: the digest that a test pulls is replaced with the digest of the stand-in.

`+"`make critest`"+` runs the tests and generates this page from the [stored results](../test/upstream/results/critest.xml).
A partial run (`+"`FOCUS=regex`"+`) updates only the tests that it ran.

`, r.Suite)
	b.WriteString(r.Table("area") + r.Runs() + "\n## Failing\n\n" + r.Failing(causes))
	b.WriteString("\n## Not run\n\nThe suite's benchmarks are excluded. Skipped tests, by reason:\n\n")
	skipped := map[string]int{}
	var why []string
	for _, t := range r.Sorted() {
		if t.Status != outcome.NotRun {
			continue
		}
		w := t.Group + ": " + t.Message
		if skipped[w] == 0 {
			why = append(why, w)
		}
		skipped[w]++
	}
	slices.Sort(why)
	for _, w := range why {
		fmt.Fprintf(&b, "- %d in %s\n", skipped[w], outcome.Literal(w))
	}
	if len(why) == 0 {
		b.WriteString("None.\n")
	}
	return b.String()
}

// known are the suite's parts: a test's name begins with one, behind "[k8s.io] ".
var known = []string{"AppArmor", "Container Mount Propagation", "Container Mount Readonly", "Container OOM", "Container", "Idempotence", "Image Identifier Consistency",
	"Image Consistency", "Image Manager", "Image Volume", "Multiple Containers", "Networking", "NRI", "PodSandbox", "Runtime info", "SELinux", "Security Context", "Streaming"}

func part(name string) string {
	name = strings.TrimPrefix(name, "[k8s.io] ")
	for _, k := range known {
		if rest, ok := strings.CutPrefix(name, k); ok && (rest == "" || rest[0] == ' ') {
			return k
		}
	}
	first, _, _ := strings.Cut(name, " ")
	return first
}
