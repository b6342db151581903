package metricsapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// maxLines bounds the samples of a response, each of which the parser keeps in memory.
const maxLines = 50000

// parse reads a kubelet's resource metrics in the Prometheus text format. Samples without a
// timestamp get now.
func parse(r io.Reader, now time.Time) (*reading, error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("read kubelet metrics: %w", err)
	}
	if bytes.Count(text, []byte("\n")) > maxLines {
		return nil, fmt.Errorf("kubelet metrics have more than %d lines", maxLines)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(append(text, '\n')))
	if err != nil {
		return nil, fmt.Errorf("parse kubelet metrics: %w", err)
	}
	out := &reading{pods: map[podKey]map[string]*counters{}}
	for name, family := range families {
		samples, err := expfmt.ExtractSamples(&expfmt.DecodeOptions{Timestamp: model.Time(now.UnixMilli())}, family)
		if err != nil {
			return nil, fmt.Errorf("parse kubelet metrics: %w", err)
		}
		for _, s := range samples {
			out.add(name, s)
		}
	}
	if out.node.at.IsZero() {
		return nil, errors.New("kubelet metrics do not include the node's CPU usage")
	}
	return out, nil
}

func (r *reading) add(name string, s *model.Sample) {
	value := float64(s.Value)
	if !(0 <= value && value < math.MaxInt64) { // also NaN
		return
	}
	c := &r.node
	if strings.HasPrefix(name, "container_") {
		key, container := podKey{string(s.Metric["namespace"]), string(s.Metric["pod"])}, string(s.Metric["container"])
		if r.pods[key] == nil {
			r.pods[key] = map[string]*counters{}
		}
		if c = r.pods[key][container]; c == nil {
			c = &counters{}
			r.pods[key][container] = c
		}
	}
	switch name {
	case "node_cpu_usage_seconds_total", "container_cpu_usage_seconds_total":
		c.cpu, c.at = value, s.Timestamp.Time()
	case "node_memory_working_set_bytes", "container_memory_working_set_bytes":
		c.memory = uint64(value)
	case "container_start_time_seconds":
		c.started = time.Unix(0, int64(value*1e9))
	}
}
