package eviction

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
	"k8s.io/utils/ptr"
)

const (
	memoryAvailable  = "memory.available"
	nodeFsAvailable  = "nodefs.available"
	nodeFsInodes     = "nodefs.inodesFree"
	imageFsAvailable = "imagefs.available"
	imageFsInodes    = "imagefs.inodesFree"
	pidAvailable     = "pid.available"
)

var signalNames = []string{memoryAvailable, nodeFsAvailable, nodeFsInodes, imageFsAvailable, imageFsInodes, pidAvailable}

// Thresholds are the hard eviction thresholds by signal. Obtain them from ParseThresholds.
type Thresholds map[string]threshold

// threshold is an amount or a percentage. The zero value is never crossed.
type threshold struct {
	amount  uint64
	percent float64
}

func (t threshold) of(capacity uint64) uint64 {
	return t.amount + uint64(float64(capacity)*t.percent/100)
}

func defaultThresholds() Thresholds {
	return Thresholds{
		memoryAvailable: {amount: minMemory},
		nodeFsAvailable: {percent: minDiskPercent},
		nodeFsInodes:    {percent: minInodePercent},
		pidAvailable:    {percent: 1},
	}
}

// ParseThresholds reads the evictionHard setting, such as {"memory.available": "100Mi"}. A nil map
// gives the defaults. Otherwise only the listed signals apply, and 0% or 100% disables one.
func ParseThresholds(settings map[string]string) (Thresholds, error) {
	if settings == nil {
		return defaultThresholds(), nil
	}
	out := Thresholds{}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if !slices.Contains(signalNames, name) {
			return nil, fmt.Errorf("evictionHard: unknown signal %q (supported: %s)", name, strings.Join(signalNames, ", "))
		}
		t, ok := parseThreshold(settings[name])
		if !ok {
			return nil, fmt.Errorf("evictionHard: invalid value %q for %s: use a quantity such as 100Mi or a percentage such as 10%%", settings[name], name)
		}
		out[name] = t
	}
	return out, nil
}

func parseThreshold(value string) (threshold, bool) {
	if number, ok := strings.CutSuffix(value, "%"); ok {
		percent, err := strconv.ParseFloat(number, 64)
		if percent == 100 {
			return threshold{}, true
		}
		return threshold{percent: percent}, err == nil && percent >= 0 && percent < 100
	}
	q, err := resource.ParseQuantity(value)
	return threshold{amount: uint64(q.Value())}, err == nil && q.Sign() >= 0
}

// Reserve returns the part of a node's capacity that the thresholds keep free.
func (t Thresholds) Reserve(capacity corev1.ResourceList) corev1.ResourceList {
	return corev1.ResourceList{
		corev1.ResourceMemory:           quantityOf(t[memoryAvailable].of(uint64(capacity.Memory().Value()))),
		corev1.ResourceEphemeralStorage: quantityOf(t[nodeFsAvailable].of(uint64(capacity.StorageEphemeral().Value()))),
	}
}

func (t Thresholds) watchImageFs() bool {
	return t[imageFsAvailable] != threshold{} || t[imageFsInodes] != threshold{}
}

// crossed returns the signals below their thresholds, memory first. pids is what pidUse returns.
func (t Thresholds) crossed(n statsapi.NodeStats, imageFs *statsapi.FsStats, pids [2]uint64) []signal {
	var out []signal
	check := func(name string, condition corev1.NodeConditionType, res corev1.ResourceName, available, capacity uint64) {
		if least := t[name].of(capacity); capacity > 0 && available < least {
			out = append(out, signal{condition, res, quantityOf(available), quantityOf(least)})
		}
	}
	checkFs := func(f *statsapi.FsStats, space, inodes string) {
		if f != nil && f.AvailableBytes != nil {
			check(space, corev1.NodeDiskPressure, corev1.ResourceEphemeralStorage, *f.AvailableBytes, ptr.Deref(f.CapacityBytes, 0))
		}
		if f != nil && f.InodesFree != nil {
			check(inodes, corev1.NodeDiskPressure, corev1.ResourceEphemeralStorage, *f.InodesFree, ptr.Deref(f.Inodes, 0))
		}
	}
	if m := n.Memory; m != nil && m.AvailableBytes != nil {
		check(memoryAvailable, corev1.NodeMemoryPressure, corev1.ResourceMemory, *m.AvailableBytes, *m.AvailableBytes+ptr.Deref(m.WorkingSetBytes, 0))
	}
	checkFs(n.Fs, nodeFsAvailable, nodeFsInodes)
	checkFs(imageFs, imageFsAvailable, imageFsInodes)
	used, most := pids[0], pids[1]
	check(pidAvailable, corev1.NodePIDPressure, "pids", most-min(used, most), most)
	return out
}

func quantityOf(n uint64) resource.Quantity {
	return *resource.NewQuantity(int64(min(n, math.MaxInt64)), resource.BinarySI)
}
