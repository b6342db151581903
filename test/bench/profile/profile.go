// Package profile tells what the CPU time of a Go process went into, from its pprof profile.
//
// Owns: naming costs. Must not: take profiles.
package profile

import (
	"cmp"
	"fmt"
	"os"
	"slices"

	pprof "github.com/google/pprof/profile"

	"github.com/skiff-k8s/skiff/test/bench/record"
)

// Top reads a profile and returns its n largest costs, the largest first.
func Top(path string, n int) ([]record.Cost, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read profile: %w", err)
	}
	samples, err := parse(raw)
	if err != nil {
		return nil, fmt.Errorf("profile %s: %w", path, err)
	}
	return largest(samples, n), nil
}

// sample is a stack, innermost function first, with the time spent there.
type sample struct {
	stack []string
	value int64
}

func largest(samples []sample, n int) []record.Cost {
	total := int64(0)
	byName := map[string]int64{}
	for _, s := range samples {
		total += s.value
		byName[name(s.stack)] += s.value
	}
	var costs []record.Cost
	for what, v := range byName {
		costs = append(costs, record.Cost{What: what, Share: float64(v*1000/max(1, total)) / 1000})
	}
	slices.SortFunc(costs, func(a, b record.Cost) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.What, b.What))
	})
	return costs[:min(n, len(costs))]
}

func parse(raw []byte) ([]sample, error) {
	p, err := pprof.ParseData(raw)
	if err != nil {
		return nil, err
	}
	var samples []sample
	for _, s := range p.Sample {
		one := sample{value: s.Value[len(s.Value)-1]} // CPU profiles: count, nanoseconds
		for _, location := range s.Location {
			for _, line := range location.Line {
				one.stack = append(one.stack, line.Function.Name)
			}
		}
		samples = append(samples, one)
	}
	return samples, nil
}
