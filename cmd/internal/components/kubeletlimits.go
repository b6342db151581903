package components

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/api/resource"
	kubeletv1beta1 "k8s.io/kubelet/config/v1beta1"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/kubelet"
	"github.com/skiff-k8s/skiff/kubelet/eviction"
)

// kubeletLimits are the flags that keep pods from exhausting the node's memory and disk.
type kubeletLimits struct {
	hardFlag   []string
	hard       map[string]string // nil: the defaults
	transition time.Duration
	logSize    string
	logFiles   int32
}

func (f *kubeletLimits) bind(flags *pflag.FlagSet) {
	flags.StringSliceVar(&f.hardFlag, "eviction-hard", nil, "thresholds at which pods are evicted, such as memory.available<100Mi; replaces all defaults")
	flags.DurationVar(&f.transition, "eviction-pressure-transition-period", 5*time.Minute, "how long a pressure condition lasts after its cause is gone")
	flags.StringVar(&f.logSize, "container-log-max-size", "10Mi", "size at which a container's log is rotated")
	flags.Int32Var(&f.logFiles, "container-log-max-files", 5, "maximum number of log files per container")
}

func (f *kubeletLimits) read(file *kubeletv1beta1.KubeletConfiguration, take func(flag string, set bool, apply func())) {
	take("eviction-hard", file.EvictionHard != nil, func() {
		f.hard = file.EvictionHard
		if ptr.Deref(file.MergeDefaultEvictionSettings, false) {
			f.hard = map[string]string{"memory.available": "100Mi", "nodefs.available": "10%", "nodefs.inodesFree": "5%", "imagefs.available": "15%", "imagefs.inodesFree": "5%"}
			maps.Copy(f.hard, file.EvictionHard)
		}
	})
	transition := file.EvictionPressureTransitionPeriod.Duration
	take("eviction-pressure-transition-period", transition != 0, func() { f.transition = transition })
	take("container-log-max-size", file.ContainerLogMaxSize != "", func() { f.logSize = file.ContainerLogMaxSize })
	take("container-log-max-files", file.ContainerLogMaxFiles != nil, func() { f.logFiles = *file.ContainerLogMaxFiles })
}

func (f *kubeletLimits) apply(c *kubelet.Config) error {
	c.EvictionHard = f.hard
	if f.hardFlag != nil {
		c.EvictionHard = map[string]string{}
	}
	for _, threshold := range f.hardFlag {
		signal, value, ok := strings.Cut(threshold, "<")
		if ok {
			c.EvictionHard[strings.TrimSpace(signal)] = strings.TrimSpace(value)
		} else if threshold != "" {
			return fmt.Errorf("--eviction-hard=%s is not a valid threshold, such as memory.available<100Mi", threshold)
		}
	}
	// Upstream accepts these signals but derives them from the others.
	maps.DeleteFunc(c.EvictionHard, func(signal, _ string) bool { return strings.HasPrefix(signal, "containerfs.") })
	if _, err := eviction.ParseThresholds(c.EvictionHard); err != nil {
		return fmt.Errorf("--eviction-hard: %w", err)
	}
	size, err := resource.ParseQuantity(f.logSize)
	if err != nil || size.Value() <= 0 {
		return fmt.Errorf("--container-log-max-size=%s is not a positive size, such as 10Mi", f.logSize)
	}
	if f.logFiles < 2 {
		return fmt.Errorf("--container-log-max-files=%d must be at least 2", f.logFiles)
	}
	c.ContainerLogMaxSize, c.ContainerLogMaxFiles = size.Value(), int(f.logFiles)
	// A pressure condition must outlast the 10 s between two checks.
	c.EvictionPressureTransitionPeriod = max(f.transition, 15*time.Second)
	return nil
}
