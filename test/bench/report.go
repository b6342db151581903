package main

import (
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/skiff-k8s/skiff/test/bench/record"
)

func reportCommand(args []string) error {
	fs := flag.NewFlagSet("report", flag.ContinueOnError)
	results := fs.String("results", "test/bench/results", "folder of the JSON lines")
	page := fs.String("page", "docs/benchmarks.md", "the page to write")
	if err := fs.Parse(args); err != nil {
		return err
	}
	lines, err := record.ReadDir(*results)
	if err != nil {
		return err
	}
	if len(lines) == 0 {
		return fmt.Errorf("--results %s: no results there; make bench makes some", *results)
	}
	return os.WriteFile(*page, []byte(report(lines)), 0o644)
}

// report is the page.
func report(lines []record.Line) string {
	r := &reporter{lines: lines}
	var out strings.Builder
	out.WriteString(introduction)
	out.WriteString(r.runs())
	for _, t := range tables() {
		out.WriteString(r.table(t))
	}
	out.WriteString(r.notRun())
	out.WriteString(r.costs())
	out.WriteString(microbenchmarks)
	return out.String()
}

const introduction = `# Benchmarks

This page compares skiff with upstream Kubernetes 1.37.2 on one machine. ` + "`go run ./test/bench report`" + ` generates it from
test/bench/results; do not edit it. To measure again, run ` + "`make twins`" + ` once and then ` + "`make bench`" + ` as root (under 40 minutes).
` + "`CASE=regex`" + ` selects cases and ` + "`ROUNDS=n`" + ` sets the number of rounds.

## Method

- The main measure is **server CPU time per operation**, read from /proc. It is more reliable than wall time, because the load
  generator and the servers share the cores. Memory is proportional set size (PSS).
- "skiff" is its control plane process. "upstream" is the sum of etcd, kube-apiserver, kube-controller-manager and kube-scheduler,
  with plain HTTP between the API server and etcd.
- The two sides take turns. Each starts with an empty store and serves the same requests from test/bench/apibench, an ordinary user
  with an RBAC role. Both write an audit log at Metadata level, except where a section says otherwise.
- Upstream's components keep their default rate limits, so scheduling and endpoint latency are not compared. The limits
  may also affect the pod start figures.
- A ratio is upstream's figure divided by skiff's: above 1, skiff uses less.
`

// reporter finds what the tables need.
type reporter struct{ lines []record.Line }

// measured are the comparable lines of a case on a side.
func (r *reporter) measured(name, side string) []record.Line {
	var out []record.Line
	for _, l := range r.lines {
		if l.Case == name && l.Side == side && l.Round > 0 && l.NotRun == "" {
			out = append(out, l)
		}
	}
	return out
}

func (r *reporter) stats(name, side string, f func(*record.Line) float64) record.Stats {
	var values []float64
	for _, l := range r.measured(name, side) {
		if v := f(&l); !math.IsNaN(v) {
			values = append(values, v)
		}
	}
	return record.Summarize(values)
}

// runs says when, on what and how quietly it was measured.
func (r *reporter) runs() string {
	type run struct {
		record.Run
		cases  map[string]bool
		others []float64
		errors int
	}
	var runs []*run
	rounds := 0
	for _, l := range r.lines {
		if l.Round == 0 { // only a profile
			continue
		}
		rounds = max(rounds, l.Round)
		i := slices.IndexFunc(runs, func(have *run) bool { return have.Started.Equal(l.Run.Started) })
		if i < 0 {
			i = len(runs)
			runs = append(runs, &run{Run: l.Run, cases: map[string]bool{}})
		}
		runs[i].cases[l.Case] = true
		runs[i].errors += l.Errors
		if l.Wall > 0 && l.Load > 0 {
			runs[i].others = append(runs[i].others, 100*l.OthersCPU/l.Wall)
		}
	}
	slices.SortFunc(runs, func(a, b *run) int { return a.Started.Compare(b.Started) })
	var out strings.Builder
	if rounds > 1 {
		fmt.Fprintf(&out, "- A figure is the median of up to %d rounds, ± half of their range. The proxy cases run once.\n\n", rounds)
	} else {
		out.WriteString("- **Each figure comes from a single round**, so the variation between runs is not known.\n\n")
	}
	out.WriteString("| measured (UTC) | commit | machine | cases | load average at start | other processes, % of a core (median, maximum) | failed operations |\n|---|---|---|---|---|---|---|\n")
	for _, x := range runs {
		noise := record.Summarize(x.others)
		fmt.Fprintf(&out, "| %s | %s | %s | %d | %.1f | %s | %d |\n", x.Started.Format("2006-01-02 15:04"), x.Commit, x.Machine, len(x.cases), x.Load,
			noiseText(noise), x.errors)
	}
	return out.String()
}

func noiseText(s record.Stats) string {
	if s.N == 0 {
		return "–"
	}
	return fmt.Sprintf("%.0f, %.0f", s.Median, s.High)
}

// notRun lists what has no figures, with the causes.
func (r *reporter) notRun() string {
	var out strings.Builder
	seen := map[string]bool{}
	for _, l := range r.lines {
		row := fmt.Sprintf("| `%s` | %s | %s |\n", l.Case, l.Side, strings.ReplaceAll(l.NotRun, "|", "\\|"))
		if l.NotRun == "" || seen[row] {
			continue
		}
		if len(seen) == 0 {
			out.WriteString("\n## Not run\n\n| case | side | cause |\n|---|---|---|\n")
		}
		seen[row] = true
		out.WriteString(row)
	}
	return out.String()
}

// costs are the largest parts of the profiles.
func (r *reporter) costs() string {
	var out strings.Builder
	out.WriteString("\n## CPU profiles\n\nThe three largest costs in each case, from separate profiled runs. The API and scheduling cases profile skiff's control plane and kube-apiserver. The Service cases profile the proxies. The pod cases profile skiff's node process and upstream's kubelet, without containerd. An encoder's allocations count as encoding, and kernel time counts as system calls.\n\n| case | skiff | upstream |\n|---|---|---|\n")
	for _, s := range stages() {
		for _, c := range s.cases {
			sides := map[string]string{}
			for _, l := range r.lines {
				if l.Case == c.name && l.Round == 0 && len(l.Costs) > 0 {
					sides[l.Side] = costText(l.Costs)
				}
			}
			if len(sides) > 0 {
				fmt.Fprintf(&out, "| `%s` | %s | %s |\n", c.name, orDash(sides[record.Skiff]), orDash(sides[record.Upstream]))
			}
		}
	}
	return out.String()
}

func costText(costs []record.Cost) string {
	var parts []string
	for _, c := range costs[:min(3, len(costs))] {
		parts = append(parts, fmt.Sprintf("%s %.0f %%", c.What, 100*c.Share))
	}
	return strings.Join(parts, ", ")
}

func orDash(s string) string {
	if s == "" {
		return "–"
	}
	return s
}

const microbenchmarks = `
## Microbenchmarks

` + "`make bench-micro`" + ` runs the Go benchmarks of the watch cache, store, scheduler, API handlers, encoding, proxy and pod start six times
each and compares them with test/bench/results/baseline.txt. ` + "`MICRO=regex`" + ` selects benchmarks. A difference is significant if
benchstat reports p below 0.05. Timings are comparable only on the machine that recorded the baseline; allocation counts are
comparable everywhere. ` + "`make bench-micro-baseline`" + ` records a new baseline: commit it with the change that explains it.
`
