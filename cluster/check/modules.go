package check

import (
	"context"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"
)

var nftablesModules = []string{"nf_tables", "nf_conntrack", "nft_ct", "nft_chain_nat", "nft_nat", "nft_masq", "nft_numgen", "nft_fib_ipv4"}

// withModules runs probe. If that fails, it loads the kernel modules and runs it again.
func withModules(probe func() error, modules ...string) error {
	if probe() == nil {
		return nil
	}
	modprobe, err := exec.LookPath("modprobe")
	if err != nil {
		modprobe = "/sbin/modprobe" // not in the PATH of su or cron
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	// The probe decides: modprobe also fails for a module that this kernel does not need.
	_ = exec.CommandContext(ctx, modprobe, append([]string{"-a", "-q"}, modules...)...).Run()
	return probe()
}

// overlay asks for the file system first. That makes the kernel load the host's module, which
// also works in a container that has neither modprobe nor /lib/modules.
func overlay() error {
	if fd, err := unix.Fsopen("overlay", unix.FSOPEN_CLOEXEC); err == nil {
		return unix.Close(fd)
	}
	return filesystem("overlay")
}
