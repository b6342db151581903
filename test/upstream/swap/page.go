package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// writePage computes docs/interop.md from the results; a row without a result says so.
func writePage(results, out string) error {
	if results == "" || out == "" {
		return fmt.Errorf("-results and -out are required")
	}
	var b, notes bytes.Buffer
	fmt.Fprint(&b, pageHead)
	for _, r := range matrix() {
		text, err := os.ReadFile(filepath.Join(results, fmt.Sprintf("swap-%s.json", r.id())))
		if os.IsNotExist(err) {
			fmt.Fprintf(&b, "| %s | %s | %s | not run | | | |\n", r.id(), r.title, r.node)
			fmt.Fprintf(&notes, "\nRow %s, %s:\n- It has not been run.\n", r.id(), r.title)
			continue
		}
		if err != nil {
			return err
		}
		var res result
		if err := json.Unmarshal(text, &res); err != nil {
			return fmt.Errorf("swap-%s.json: %w", r.id(), err)
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s | %s |\n", r.id(), res.Title, res.Node, verdict(res), steps(res), tests(res), res.Commit)
		if !res.Green {
			explain(&notes, res)
		}
	}
	if notes.Len() > 0 {
		fmt.Fprintf(&b, "\n## Failures\n%s", notes.String())
	}
	return os.WriteFile(out, b.Bytes(), 0o644)
}

const pageHead = `# Interoperability

Each row is a cluster that mixes skiff's components with unmodified upstream ones (Kubernetes v1.37.2, etcd v3.7.3).
A row passes if both of these succeed:

- The deployment steps: apply, roll out, reach the Service by cluster IP and by name, scale, set the image, undo, and delete
  without leftovers. Row 10 runs no pods and checks stored data instead.
- The Conformance tests listed in ` + "`test/upstream/swap/rowN.txt`" + `, with the [stand-in images](conformance.md).

` + "`make swap`" + ` runs the rows and generates this page from ` + "`test/upstream/results/swap-N.json`" + `.
[components.md](components.md) lists the flags that each component accepts.

| row | cluster | pods run on | result | steps | Conformance | commit |
|---|---|---|---|---|---|---|
`

func verdict(r result) string {
	if r.Green {
		return "passed"
	}
	return "**failed**"
}

func steps(r result) string {
	passed := 0
	for _, s := range r.Flow {
		if s.Error == "" {
			passed++
		}
	}
	return fmt.Sprintf("%d of %d", passed, len(r.Flow))
}

func tests(r result) string {
	if len(r.Tests) == 0 {
		return "–"
	}
	passed := 0
	for _, t := range r.Tests {
		if t.Status == "passed" {
			passed++
		}
	}
	return fmt.Sprintf("%d of %d", passed, len(r.Tests))
}

func explain(b *bytes.Buffer, r result) {
	fmt.Fprintf(b, "\nRow %d%s, %s:\n", r.Row, r.Part, r.Title)
	said := false
	for _, s := range r.Flow {
		if s.Error != "" {
			fmt.Fprintf(b, "- flow, %s: %s\n", s.Name, oneLine(s.Error))
			said = true
		}
	}
	for _, t := range r.Tests {
		if t.Status != "passed" {
			fmt.Fprintf(b, "- %s: %s %s\n", t.Name, t.Status, oneLine(t.Reason))
			said = true
		}
	}
	if !said {
		fmt.Fprintf(b, "- %s\n", oneLine(r.Error))
	}
}

// oneLine shortens a message so that a table or list holds it.
func oneLine(s string) string {
	s = strings.Join(strings.Fields(s), " ")
	const most = 300
	if len(s) > most {
		s = s[:most] + "…"
	}
	return s
}
