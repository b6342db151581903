package components

import (
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/spf13/pflag"

	"github.com/skiff-k8s/skiff/kubelet"
	"github.com/skiff-k8s/skiff/kubelet/server"
)

func kubeletFile(t *testing.T, fields string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte("---\n{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, "+fields+"}"), 0o600); err != nil {
		t.Fatal(err)
	}
	return "--config=" + path
}

func builtInKubelet(line string) (kubelet.Config, error) {
	args := map[string][]string{}
	for arg := range strings.FieldsSeq(line) {
		name, value, _ := strings.Cut(arg[2:], "=")
		args[name] = append(args[name], value)
	}
	c := kubelet.Config{ResolvConf: "/built-in", Logger: slog.New(slog.DiscardHandler)}
	err := KubeletArgs(&c, args)
	return c, err
}

func standaloneKubelet(t *testing.T, line string) kubelet.Config {
	t.Helper()
	var f kubeletFlags
	flags, log := pflag.NewFlagSet("", pflag.ContinueOnError), slog.New(slog.DiscardHandler)
	f.bind(flags)
	err := flags.Parse(strings.Fields("--container-runtime-endpoint=unix:///unused --node-ip=192.0.2.1 " + line))
	if err == nil && f.file != "" {
		err = f.read(flags, log)
	}
	if err != nil {
		t.Fatal(err)
	}
	c, err := f.config(t.Context(), log)
	if err != nil {
		t.Fatal(err)
	}
	return c.Config
}

func TestKubeletHardeningTakesEffect(t *testing.T) {
	const suites = "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305,TLS_RSA_WITH_AES_128_GCM_SHA256"
	want := server.Options{
		TLSMinVersion: tls.VersionTLS13, TLSCipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256},
		DisableDebuggingHandlers: true, StreamIdleTimeout: time.Minute,
		TokenCacheTTL: 2 * time.Minute, AuthorizedCacheTTL: time.Second, UnauthorizedCacheTTL: 30 * time.Second,
	}
	for _, line := range []string{
		`--tls-min-version=VersionTLS13 --enable-debugging-handlers=false --streaming-connection-idle-timeout=1m --read-only-port=0
		--authorization-webhook-cache-authorized-ttl=1s --seccomp-default=true --pod-max-pids=9 --container-log-max-size=1Mi
		--eviction-hard=memory.available<1Gi --tls-cipher-suites=` + suites,
		"--read-only-port=0 " + kubeletFile(t, `tlsMinVersion: VersionTLS13, enableDebuggingHandlers: false, streamingConnectionIdleTimeout: 1m,
		readOnlyPort: 10255, authorization: {webhook: {cacheAuthorizedTTL: 1s, cacheUnauthorizedTTL: 0s}}, seccompDefault: true, podPidsLimit: 9,
		containerLogMaxSize: 1Mi, evictionHard: {memory.available: 1Gi}, tlsCipherSuites: [`+suites+"]"),
	} {
		builtIn, err := builtInKubelet(line)
		if err != nil || builtIn.ResolvConf != "/built-in" {
			t.Fatalf("%s: resolver %q, %v", line, builtIn.ResolvConf, err)
		}
		for _, c := range []kubelet.Config{builtIn, standaloneKubelet(t, line)} {
			c.Server.SystemLogDir = ""
			if !reflect.DeepEqual(c.Server, want) || !c.SeccompDefault || c.PodPidsLimit != 9 || c.ContainerLogMaxSize != 1<<20 || c.EvictionHard["memory.available"] != "1Gi" {
				t.Errorf("%s: got %+v", line, c)
			}
		}
	}
	if standaloneKubelet(t, "--enable-server=false").GetCertificate != nil {
		t.Error("--enable-server=false leaves the server on")
	}
}

func TestKubeadmKubeletConfigurationStarts(t *testing.T) {
	c := standaloneKubelet(t, kubeletFile(t, `authentication: {anonymous: {enabled: false}, webhook: {cacheTTL: 0s, enabled: true}},
		authorization: {mode: Webhook, webhook: {cacheAuthorizedTTL: 0s}}, cgroupDriver: cgroupfs, clusterDNS: [10.96.0.10], crashLoopBackOff: {},
		evictionPressureTransitionPeriod: 0s, logging: {flushFrequency: 0, verbosity: 0}, memorySwap: {}, rotateCertificates: true,
		shutdownGracePeriod: 0s, streamingConnectionIdleTimeout: 0s, failSwapOn: false, evictionHard: {nodefs.available: "0%"}`))
	if c.Server.DisableDebuggingHandlers || c.Server.TokenCacheTTL != 2*time.Minute || c.EvictionPressureTransitionPeriod != 5*time.Minute {
		t.Errorf("got %+v", c)
	}
}

func TestKubeletArgsRejectsByName(t *testing.T) {
	for line, want := range map[string]string{
		"--port=1": "--port", "--read-only-port=65536": "--read-only-port", "--tls-min-version=1.3": "--tls-min-version",
		"--tls-cipher-suites=TLS_RSA_WITH_RC4_128_SHA": "only insecure", "--eviction-hard=memory=1": "--eviction-hard",
		"--anonymous-auth=true": "--anonymous-auth", kubeletFile(t, "port: 1"): "--port", kubeletFile(t, "syncFrequency: 1s"): "syncFrequency",
		kubeletFile(t, "imagePullCredentialsVerificationPolicy: AlwaysVerify"): "imagePullCredentialsVerificationPolicy is not supported",
	} {
		if _, err := builtInKubelet(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}

func TestKubeletHostChecks(t *testing.T) {
	proc := fstest.MapFS{"swaps": {Data: []byte("Filename Type\n")}}
	for _, s := range kernelDefaults {
		proc["sys/"+strings.ReplaceAll(s.name, ".", "/")] = &fstest.MapFile{Data: []byte(s.value + "\n")}
	}
	f := kubeletHardening{protectKernel: true, failSwap: true}
	if err := f.checkHost(proc); err != nil {
		t.Error(err)
	}
	for _, step := range [][3]string{{"sys/kernel/panic", "0\n", "sysctl -w kernel.panic=10"}, {"swaps", "Filename Type\n/swap file\n", "swapoff"}} {
		proc[step[0]].Data = []byte(step[1])
		if err := f.checkHost(proc); err == nil || !strings.Contains(err.Error(), step[2]) {
			t.Errorf("%s: %v", step[0], err)
		}
	}
	if err := new(kubeletHardening).checkHost(proc); err != nil {
		t.Errorf("without the flags: %v", err)
	}
}
