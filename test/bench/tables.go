package main

import (
	"fmt"
	"math"
	"strings"

	"github.com/skiff-k8s/skiff/test/bench/record"
)

// table is a part of the page: the rows of some cases, with the same columns.
type table struct {
	title   string
	text    string
	cases   []string
	columns []column
	// skiffOnly omits upstream's figures, which measure its rate limiters.
	skiffOnly bool
}

// column is one figure of a case, shown for both sides and as ratio.
type column struct {
	title  string
	value  func(*record.Line) float64 // NaN: there is none
	format string
	// ratio: upstream's by skiff's is shown.
	ratio bool
	// more: bigger is better, so that the ratio is skiff's by upstream's.
	more bool
}

func tables() []table {
	cpuOp := column{title: "CPU per operation, ms", value: cpuPerOp, format: "%.3g", ratio: true}
	rate := column{title: "per second", value: perSecond, format: "%.0f"}
	p50 := column{title: "p50, ms", value: func(l *record.Line) float64 { return orNaN(l.P50ms) }, format: "%.3g"}
	p99 := column{title: "p99, ms", value: func(l *record.Line) float64 { return orNaN(l.P99ms) }, format: "%.3g"}
	cpu := column{title: "CPU, s", value: func(l *record.Line) float64 { return l.CPU() }, format: "%.3g", ratio: true}
	wall := column{title: "wall, s", value: func(l *record.Line) float64 { return l.Seconds }, format: "%.3g", ratio: true}
	pss := column{title: "PSS, MB", value: func(l *record.Line) float64 { return orNaN(l.PSS()) }, format: "%.0f", ratio: true}
	percent := column{title: "CPU, % of a core", value: func(l *record.Line) float64 { return 100 * l.CPU() / l.Wall }, format: "%.2g", ratio: true}
	podsPerCPU := column{title: "pods per CPU second", value: func(l *record.Line) float64 { return orNaN(float64(l.Ops) / l.CPU()) }, format: "%.0f", ratio: true, more: true}
	return []table{
		{title: "Startup", text: "From process start until /readyz succeeds. skiff's figure includes the scheduler and controllers; upstream's covers only etcd and kube-apiserver.",
			cases: []string{"boot"}, columns: []column{wall, cpu}},
		{title: "Idle", text: "The control plane without nodes, 20 s after startup, and with 5,000 nodes and 10,000 pods that exist only as API objects. skiff returns free memory to the operating system before idle memory is read.",
			cases: []string{"idle", "memory-5000"}, columns: []column{pss, percent}},
		{title: "Requests", text: "The namespace holds 5,000 pods of 3 KB. Requests use protobuf unless the case says JSON. In the watch cases an operation is one delivered event. deletecollection is timed until the list is empty.",
			cases: names("api", "boot", "idle"), columns: []column{cpuOp, rate, p50, p99}},
		{title: "Scheduling", skiffOnly: true, text: "16 clients create pods while the scheduler binds them. CPU time includes pod creation and node Lease renewals. There is no comparison: upstream's scheduler ran at its default limit of 50 requests per second, while skiff's has no limit.",
			cases: []string{"bind-1000", "bind-5000"}, columns: []column{podsPerCPU, cpuOp, rate}},
		{title: "Deployment", skiffOnly: true, text: "From the creation of a Deployment with 3 replicas until all three pods are bound, on a running control plane with 1,000 nodes. There is no comparison, because upstream's scheduler and controllers were rate-limited.",
			cases: []string{"deploy"}, columns: []column{{title: "ms", value: func(l *record.Line) float64 { return 1000 * l.Seconds }, format: "%.0f", ratio: true}}},
		{title: "Services", text: "The standalone proxy against its own side's API server. Upstream is kube-proxy in nftables mode, including its nft processes. Wall time runs from the proxy's start until the first, a middle and the last Service accept connections; CPU time runs until the proxy is idle.",
			cases: []string{"services-load"}, columns: []column{wall, cpu, {title: "peak PSS, MB", value: peak, format: "%.0f", ratio: true}, pss}},
		{title: "Endpoint change", skiffOnly: true, text: "One of 30,000 endpoints, the only one of its Service, changes readiness. Latency runs from the API request until connections reflect the change. CPU time is the proxy's, less its idle use. There is no comparison: kube-proxy ran with its default minSyncPeriod, which delays updates.",
			cases: []string{"services-change"}, columns: []column{cpuOp, p50, {title: "longest, ms", value: func(l *record.Line) float64 { return orNaN(l.MaxMs) }, format: "%.3g", ratio: true}}},
		{title: "One node", text: "The control plane and node processes of a default `skiff up`. Only upstream writes an audit log here and in the two pod sections below, which favors skiff.",
			cases: []string{"up", "first-pod"}, columns: []column{wall, cpu, pss}},
		{title: "", cases: []string{"node-idle"}, columns: []column{pss, percent}},
		{title: "Pod start", text: "From the create request until the pod is Running, with the image already present. CPU time covers the control plane, the node and their child processes. Upstream uses the kubelet and containerd.",
			cases: []string{"pod-start", "pods-50"}, columns: []column{wall, cpuOp, p50, {title: "longest, ms", value: func(l *record.Line) float64 { return orNaN(l.MaxMs) }, format: "%.0f"}}},
		{title: "Memory per pod", text: "A node with 110 single-container pods. The supervisor is skiff's monitor or containerd's shim. Growth is that of the kubelet and runtime; skiff's figure includes its proxy and DNS server. The containers' own memory and upstream's pause containers are not counted.",
			cases: []string{"pods-110"}, columns: []column{extraKB("supervisor per pod, kB", "keepers_mb"), extraKB("growth per pod, kB", "growth_mb")}},
	}
}

// extraKB is what only some cases have, in kB.
func extraKB(title, key string) column {
	return column{title: title, format: "%.0f", ratio: true, value: func(l *record.Line) float64 { return orNaN(1024 * l.Extra[key]) }}
}

// names are the cases of a stage but some.
func names(stageName string, but ...string) []string {
	var out []string
	for _, s := range stages() {
		for _, c := range s.cases {
			if s.name == stageName && !strings.Contains(" "+strings.Join(but, " ")+" ", " "+c.name+" ") {
				out = append(out, c.name)
			}
		}
	}
	return out
}

func titleOf(name string) string {
	for _, s := range stages() {
		for _, c := range s.cases {
			if c.name == name {
				return c.title
			}
		}
	}
	return name
}

func orNaN(v float64) float64 {
	if v == 0 || math.IsInf(v, 0) {
		return math.NaN()
	}
	return v
}

func cpuPerOp(l *record.Line) float64  { return orNaN(1000 * l.CPU() / float64(l.Ops)) }
func perSecond(l *record.Line) float64 { return orNaN(float64(l.Ops) / l.Seconds) }

func peak(l *record.Line) float64 {
	sum := 0.0
	for _, u := range l.Servers {
		sum += u.Peak
	}
	return orNaN(sum)
}

// table writes one; rows without figures of either side are left out.
func (r *reporter) table(t table) string {
	var rows strings.Builder
	for _, name := range t.cases {
		var row strings.Builder
		any := false
		for _, c := range t.columns {
			own, theirs := r.stats(name, record.Skiff, c.value), r.stats(name, record.Upstream, c.value)
			any = any || own.N > 0 || theirs.N > 0
			if t.skiffOnly {
				fmt.Fprintf(&row, " %s |", c.text(own))
				continue
			}
			fmt.Fprintf(&row, " %s | %s |", c.text(own), c.text(theirs))
			if c.ratio {
				fmt.Fprintf(&row, " %s |", c.times(own, theirs))
			}
		}
		if any {
			fmt.Fprintf(&rows, "| %s | `%s` |%s\n", titleOf(name), name, row.String())
		}
	}
	if rows.Len() == 0 {
		return ""
	}
	var out strings.Builder
	if t.title != "" {
		fmt.Fprintf(&out, "\n## %s\n\n%s\n", t.title, t.text)
	}
	out.WriteString("\n| | case |")
	rule := "|---|---|"
	for _, c := range t.columns {
		if t.skiffOnly {
			fmt.Fprintf(&out, " %s |", c.title)
			rule += "---|"
			continue
		}
		fmt.Fprintf(&out, " %s: skiff | upstream |", c.title)
		rule += "---|---|"
		if c.ratio {
			out.WriteString(" ratio |")
			rule += "---|"
		}
	}
	return out.String() + "\n" + rule + "\n" + rows.String()
}

func (c column) text(s record.Stats) string {
	if s.N == 0 {
		return "–"
	}
	text := fmt.Sprintf(c.format, s.Median)
	if spread := (s.High - s.Low) / 2; s.N > 1 && spread > 0 {
		text += fmt.Sprintf(" ± %.2g", spread)
	}
	return text
}

func (c column) times(own, theirs record.Stats) string {
	if own.N == 0 || theirs.N == 0 {
		return "–"
	}
	ratio := theirs.Median / own.Median
	if c.more {
		ratio = 1 / ratio
	}
	if math.IsNaN(ratio) || math.IsInf(ratio, 0) {
		return "–"
	}
	return fmt.Sprintf("**%.3g**", ratio)
}
