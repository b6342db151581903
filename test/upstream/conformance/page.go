package main

import (
	"fmt"

	"github.com/skiff-k8s/skiff/test/upstream/outcome"
)

// page is docs/conformance.md, all of it computed.
func page(r outcome.Results, causes map[string]string) string {
	head := fmt.Sprintf(`# Conformance

These are the results of the Conformance tests of Kubernetes %s, unmodified, on a two-node skiff cluster on one host.
A test that did not run does not count as passed.

**The test images are locally built stand-ins**, not the official images from registry.k8s.io. They are
[assembled](../test/upstream/images/catalog.go) from upstream's Go sources and Debian packages, and a local registry serves them
under the official names. These results are not a CNCF certification.

`+"`make conformance`"+` runs the tests and generates this page from the [stored results](../test/upstream/results/conformance.xml).
A partial run (`+"`FOCUS=regex`"+` or `+"`SIG=name`"+`) updates only the tests that it ran; the second table lists the runs.

`, r.Suite)
	return head + r.Table("SIG") + r.Runs() + "\n## Failing\n\n" + r.Failing(causes)
}
