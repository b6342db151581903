package components

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/skiff-k8s/skiff/kubelet"
)

// KubeletArgs applies flags of skiff kubelet to the built-in kubelet.
func KubeletArgs(c *kubelet.Config, args map[string][]string) error {
	if len(args) == 0 {
		return nil
	}
	var f kubeletFlags
	flags := pflag.NewFlagSet("kubelet.extraArgs", pflag.ContinueOnError)
	f.bind(flags)
	if err := setExtraArgs(KubeletCommand(), flags, tunesKubelet, args); err != nil {
		return err
	}
	if f.file != "" {
		if err := f.read(flags, cmp.Or(c.Logger, slog.Default())); err != nil {
			return err
		}
		if len(f.ineffective) > 0 {
			return fmt.Errorf("--config: %s: remove these unsupported fields: %s", f.file, strings.Join(f.ineffective, ", "))
		}
		for _, name := range f.fromFile {
			if !tunesKubelet(name) {
				return fmt.Errorf("--config: %s: the field for --%s applies only to the standalone skiff kubelet; remove it", f.file, name)
			}
		}
	}
	return f.tune(c, func(name string) bool { return flags.Changed(name) || slices.Contains(f.fromFile, name) })
}

// tunesKubelet reports whether tune handles a flag. The others set the node's identity, files,
// ports and runtime, which skiff chooses for the built-in kubelet.
func tunesKubelet(name string) bool {
	var f kubeletFlags
	groups := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.policies.bind(groups)
	f.hardening.bind(groups)
	f.limits.bind(groups)
	return groups.Lookup(name) != nil || slices.Contains(strings.Fields(`config max-pods pod-max-pids system-reserved kube-reserved
		resolv-conf cluster-dns pod-manifest-path provider-id tls-min-version tls-cipher-suites
		anonymous-auth authentication-token-webhook authorization-mode cgroup-driver`), name)
}

// tune applies the flags that the standalone and the built-in kubelet share. Where the built-in
// kubelet has its own default, only a flag that was given replaces it.
func (f *kubeletFlags) tune(c *kubelet.Config, given func(flag string) bool) (err error) {
	switch {
	case f.anonymous:
		return fmt.Errorf("--anonymous-auth=true is not supported; use --anonymous-auth=false")
	case !f.webhook:
		return fmt.Errorf("--authentication-token-webhook=false is not supported; remove it")
	case f.maxPods < 0:
		return fmt.Errorf("--max-pods=%d must not be negative", f.maxPods)
	}
	if err := cmp.Or(oneOf("authorization-mode", f.authorization, "Webhook"), oneOf("cgroup-driver", f.cgroupDriver, "cgroupfs")); err != nil {
		return err
	}
	if given("resolv-conf") {
		c.ResolvConf = orElse(f.resolv, "-")
	}
	if given("cluster-dns") {
		for _, address := range f.dns {
			if _, err := netip.ParseAddr(strings.TrimSpace(address)); err != nil {
				return fmt.Errorf("--cluster-dns=%s is not a valid IP address", address)
			}
		}
		c.ClusterDNS = f.dns
	}
	if given("pod-manifest-path") {
		c.ManifestDir = f.manifests
	}
	c.MaxPods, c.PodPidsLimit, c.ProviderID = int64(f.maxPods), max(f.podPids, 0), f.providerID
	if c.Reserved, err = reserved(map[string]map[string]string{"system-reserved": f.systemReserve, "kube-reserved": f.kubeReserve}); err != nil {
		return err
	}
	if c.Server.TLSMinVersion, c.Server.TLSCipherSuites, err = f.serving.kubeletTLS(cmp.Or(c.Logger, slog.Default())); err != nil {
		return err
	}
	return cmp.Or(f.policies.apply(c), f.limits.apply(c), f.hardening.apply(c))
}
