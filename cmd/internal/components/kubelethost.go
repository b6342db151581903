package components

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// kernelDefaults are the settings that --protect-kernel-defaults requires.
var kernelDefaults = []struct{ name, value string }{
	{"kernel.keys.root_maxbytes", "25000000"},
	{"kernel.keys.root_maxkeys", "1000000"},
	{"kernel.panic", "10"},
	{"kernel.panic_on_oops", "1"},
	{"vm.overcommit_memory", "1"},
	{"vm.panic_on_oom", "0"},
}

// checkHost verifies what the flags require of the host. It changes nothing.
func (f *kubeletHardening) checkHost(proc fs.FS) error {
	if f.failSwap {
		table, err := fs.ReadFile(proc, "swaps")
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // missing if the kernel cannot swap
			return fmt.Errorf("--fail-swap-on: %w", err)
		}
		if strings.Contains(strings.TrimSpace(string(table)), "\n") {
			return errors.New("--fail-swap-on: swap is enabled; run swapoff -a, or set --fail-swap-on=false")
		}
	}
	if !f.protectKernel {
		return nil
	}
	var problems, fixes []string
	for _, want := range kernelDefaults {
		path := strings.ReplaceAll(want.name, ".", "/")
		text, err := fs.ReadFile(proc, "sys/"+path)
		if err != nil {
			return fmt.Errorf("--protect-kernel-defaults: %w", err)
		}
		if got := strings.TrimSpace(string(text)); got != want.value {
			problems = append(problems, fmt.Sprintf("invalid kernel flag: %s, expected value: %s, actual value: %s", path, want.value, got))
			fixes = append(fixes, want.name+"="+want.value)
		}
	}
	if len(problems) > 0 {
		return fmt.Errorf("--protect-kernel-defaults: %s; run sysctl -w %s", strings.Join(problems, "; "), strings.Join(fixes, " "))
	}
	return nil
}
