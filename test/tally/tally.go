package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// event is a line of go test -json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// tally counts tests and subtests.
type tally struct {
	passed  int
	failed  []string
	skipped map[string][]string            // tests by reason
	output  map[string]map[string][]string // of unfinished tests, by package and test
}

func newTally() *tally {
	return &tally{skipped: map[string][]string{}, output: map[string]map[string][]string{}}
}

// read counts a log's results. Besides events it understands the totals of the Conformance runner and
// the line that .ci/test prints for a failed step.
func (t *tally) read(log io.Reader, progress io.Writer) error {
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) == nil {
			t.add(e, progress)
			continue
		}
		line := lines.Text()
		fmt.Fprintln(progress, line)
		var passed, failed, notRun int
		if _, err := fmt.Sscanf(line, "%d passed, %d failed, %d not run", &passed, &failed, &notRun); err == nil {
			t.passed += passed
		}
		for _, prefix := range []string{"FAILED ", "NOT RUN "} {
			if name, ok := strings.CutPrefix(line, prefix); ok {
				t.failed = append(t.failed, strings.TrimSpace(name))
			}
		}
	}
	return lines.Err()
}

func (t *tally) add(e event, progress io.Writer) {
	if t.output[e.Package] == nil {
		t.output[e.Package] = map[string][]string{}
	}
	output := t.output[e.Package]
	name := strings.TrimSpace(strings.TrimPrefix(e.Package, "github.com/skiff-k8s/skiff/") + " " + e.Test)
	switch {
	case e.Action == "build-output":
		fmt.Fprint(progress, e.Output)
		return
	case e.Action == "output":
		output[e.Test] = append(output[e.Test], e.Output)
		return
	case e.Action == "pass" && e.Test == "":
		fmt.Fprintf(progress, "ok   %s %.1fs\n", name, e.Elapsed)
	case e.Action == "pass":
		t.passed++
	case e.Action == "skip" && e.Test != "":
		reason := skipReason(output[e.Test])
		t.skipped[reason] = append(t.skipped[reason], name)
	case e.Action == "fail" && e.Test != "":
		t.failed = append(t.failed, name)
		fmt.Fprintf(progress, "FAIL %s\n%s", name, strings.Join(output[e.Test], ""))
	case e.Action == "fail":
		// After a build error, crash or timeout, no test has failed and some have not finished.
		for _, test := range slices.Backward(slices.Sorted(maps.Keys(output))) {
			fmt.Fprint(progress, strings.Join(output[test], ""))
		}
		if !slices.ContainsFunc(t.failed, func(f string) bool { return strings.HasPrefix(f, name+" ") }) {
			t.failed = append(t.failed, name)
		}
	default:
		return
	}
	delete(output, e.Test)
}

var logLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.+)`)

func skipReason(output []string) string {
	for _, line := range slices.Backward(output) {
		if m := logLine.FindStringSubmatch(line); m != nil {
			return m[1]
		}
	}
	return "no reason given"
}

func (t *tally) summarize(w io.Writer) {
	skipped := 0
	for _, reason := range slices.Sorted(maps.Keys(t.skipped)) {
		tests := t.skipped[reason]
		skipped += len(tests)
		fmt.Fprintf(w, "SKIP (%d) %s\n       %s\n", len(tests), reason, strings.Join(tests, "\n       "))
	}
	for _, name := range t.failed {
		fmt.Fprintln(w, "FAIL", name)
	}
	fmt.Fprintf(w, "%d passed, %d failed, %d skipped\n", t.passed, len(t.failed), skipped)
}
