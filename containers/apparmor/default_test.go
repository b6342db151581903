package apparmor

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

func TestSettingsPatterns(t *testing.T) {
	denied := regexp.MustCompile("^(" + strings.ReplaceAll(strings.Join(settings(), "|"), "**", ".*") + ")$")
	for path, want := range map[string]bool{
		"/proc/sysrq-trigger": true, "/proc/sys/kernel/core_pattern": true, "/proc/sys/kernel/sysrq": true, "/proc/sys/vm/swappiness": true,
		"/proc/irq/1/smp_affinity": true, "/proc/scsi/scsi": true, "/sys/kernel/uevent_helper": true, "/sys/fs/bpf/x": true, "/sys/firmware/efi": true,
		"/proc/1/oom_score_adj": false, "/proc/sys/kernel/shmmax": false, "/sys/fs/cgroup/cpu.max": false, "/system/file": false,
	} {
		if denied.MatchString(path) != want {
			t.Errorf("%s: denied should be %v", path, want)
		}
	}
}

func TestDefaultProfileCompiles(t *testing.T) {
	parser, err := exec.LookPath("apparmor_parser")
	if err != nil {
		t.Skip("needs apparmor_parser: apt-get install apparmor")
	}
	cmd := exec.Command(parser, "--skip-kernel-load", "--skip-cache")
	cmd.Stdin = strings.NewReader(text(func(file string) bool {
		_, err := os.Stat("/etc/apparmor.d/" + file)
		return err == nil
	}, "the runtime"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
