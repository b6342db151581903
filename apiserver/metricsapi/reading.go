package metricsapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/skiff-k8s/skiff/internal/decodelimit"
)

type podKey struct{ namespace, name string }

// counters are one subject's at one moment.
type counters struct {
	at      time.Time
	cpu     float64 // seconds
	memory  uint64
	started time.Time
}

// reading is what a kubelet said at /metrics/resource.
type reading struct {
	node counters
	pods map[podKey]map[string]*counters // by container
}

// usage is over a window that ends at a moment.
type usage struct {
	at        time.Time
	window    time.Duration
	nanoCores uint64
	memory    uint64
}

type window struct {
	node usage
	pods map[podKey]map[string]usage
}

// between makes rates of two readings. A container that started after the first one is
// measured from its start, unless that was just now.
func between(a, b *reading) *window {
	w := &window{pods: map[podKey]map[string]usage{}}
	w.node, _ = rate(a.node, b.node)
	for key, containers := range b.pods {
		out := map[string]usage{}
		for name, now := range containers {
			var before counters
			if old := a.pods[key][name]; old != nil {
				before = *old
			}
			if before.at.IsZero() || now.started.After(before.at) || now.cpu < before.cpu {
				before = counters{at: now.started}
			}
			if u, ok := rate(before, *now); ok {
				out[name] = u
			}
		}
		if len(out) > 0 {
			w.pods[key] = out
		}
	}
	return w
}

// rate is the use of CPU per second between two moments. Less than the shortest window, with
// some leave for clocks, tells nothing.
func rate(a, b counters) (usage, bool) {
	passed := b.at.Sub(a.at)
	if a.at.IsZero() || passed < shortest/2 || b.cpu < a.cpu {
		return usage{at: b.at, memory: b.memory}, false
	}
	return usage{at: b.at, window: passed, nanoCores: uint64((b.cpu - a.cpu) / passed.Seconds() * 1e9), memory: b.memory}, true
}

// read asks for the counters.
func (s *Source) read(ctx context.Context, n *corev1.Node) (*reading, error) {
	body, err := s.get(ctx, n, "/metrics/resource")
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	return parse(body, s.Clock.Now())
}

// summary asks for the kubelet's own rates.
func (s *Source) summary(ctx context.Context, n *corev1.Node) (*window, error) {
	body, err := s.get(ctx, n, "/stats/summary?only_cpu_and_memory=true")
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	var sum statsapi.Summary
	data, err := io.ReadAll(body)
	if err == nil {
		err = decodelimit.JSON(data, reflect.TypeFor[statsapi.Summary]())
	}
	if err == nil {
		err = json.Unmarshal(data, &sum)
	}
	if err != nil {
		return nil, fmt.Errorf("decode the summary: %w", err)
	}
	w := &window{pods: map[podKey]map[string]usage{}}
	w.node, _ = ownRate(sum.Node.CPU, sum.Node.Memory)
	for _, p := range sum.Pods {
		out := map[string]usage{}
		for _, c := range p.Containers {
			if u, ok := ownRate(c.CPU, c.Memory); ok {
				out[c.Name] = u
			}
		}
		w.pods[podKey{p.PodRef.Namespace, p.PodRef.Name}] = out
	}
	return w, nil
}

// ownWindow is over how long upstream's kubelet makes its rates: its cAdvisor looks that often.
const ownWindow = 10 * time.Second

func ownRate(cpu *statsapi.CPUStats, memory *statsapi.MemoryStats) (usage, bool) {
	if cpu == nil || cpu.UsageNanoCores == nil || memory == nil || memory.WorkingSetBytes == nil {
		return usage{}, false
	}
	return usage{at: cpu.Time.Time, window: ownWindow, nanoCores: *cpu.UsageNanoCores, memory: *memory.WorkingSetBytes}, true
}

func (s *Source) get(ctx context.Context, n *corev1.Node, path string) (io.ReadCloser, error) {
	host, err := address(n)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+host+path, nil)
	if err != nil {
		return nil, fmt.Errorf("query the kubelet: %w", err)
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("query the kubelet: %w", err)
	}
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 200)) // for the message alone
		_ = resp.Body.Close()
		return nil, fmt.Errorf("query the kubelet: GET %s: %s: %s", path, resp.Status, strings.TrimSpace(string(text)))
	}
	return http.MaxBytesReader(nil, resp.Body, maxResponse), nil
}

// maxResponse bounds a kubelet's response. A container takes about 1 KiB of it.
const maxResponse = 4 << 20
