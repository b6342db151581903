package sandbox

import "testing"

func TestSysctlNames(t *testing.T) {
	for _, key := range []string{"net.ipv4.conf.eth0/1.forwarding", "net/ipv4/conf/eth0.1/forwarding"} {
		if got := sysctlPath(key); got != "net/ipv4/conf/eth0.1/forwarding" {
			t.Errorf("%s: %s", key, got)
		}
	}
	for _, key := range []string{"net/../vm/swappiness", "net.//.vm.swappiness"} {
		if namespaced(key, Config{Net: true, IPC: true}) {
			t.Errorf("%s counts as namespaced", key)
		}
	}
}
