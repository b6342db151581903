package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/join"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/cluster/pki"
)

// givenBy parses a command line.
func givenBy(t *testing.T, c Command, args ...string) Settings {
	t.Helper()
	g, err := parseSettings(c, args...)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func parseSettings(c Command, args ...string) (Settings, error) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	read := BindSettings(flags, c)
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	return read()
}

// exampleFiles enters a directory that has the files that the examples name.
func exampleFiles(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	ca, err := pki.Dir{Path: t.TempDir()}.Authority("ca", "test")
	for _, s := range settings.All() {
		if err == nil && s.Type == "file" && !filepath.IsAbs(s.Example) {
			err = os.WriteFile(s.Example, ca.Cert, 0o600)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// exampleYAML is a cluster file with a setting's example.
func exampleYAML(s *settings.Setting) string {
	text := strconv.Quote(s.Example)
	switch key, value, isMap := strings.Cut(s.Example, "="); {
	case s == settings.NodeTaints.Setting:
		text = "[{key: dedicated, value: batch, effect: NoSchedule}]"
	case s == settings.RegistryAuth.Setting:
		text = "{registry.example.com: {username: puller, password: secret}}"
	case s.Shape == settings.Pairs:
		text = fmt.Sprintf("{%q: [%q]}", key, value)
	case isMap:
		text = fmt.Sprintf("{%q: %q}", key, value)
	case s.Shape == settings.List:
		text = "[" + text + "]"
	}
	switch section, field, nested := strings.Cut(s.Field, "."); {
	case section == "nodes[0]":
		return fmt.Sprintf("nodes: [{%s: %s}]\n", field, text)
	case nested:
		return fmt.Sprintf("%s: {%s: %s}\n", section, field, text)
	}
	return s.Field + ": " + text + "\n"
}

func baseConfig() *config.Config {
	return &config.Config{
		Format: 1, Name: "c", ID: "0123456789abcdef", NodeName: "first", NodeIPs: []netip.Addr{netip.MustParseAddr("192.0.2.1")},
		APIPort: 6443, KubeletPort: 10250, PodCIDRs: prefixes("10.244.0.0/16"), ServiceCIDRs: prefixes("10.96.0.0/16"),
	}
}

// restarted returns the processes that restart when the configuration changes from a to b.
func restarted(a, b *config.Config) (p settings.Process) {
	if settings.OfControlPlane(a) != settings.OfControlPlane(b) {
		p |= settings.ControlPlane
	}
	if settings.OfNode(a.Node(), a) != settings.OfNode(b.Node(), b) {
		p |= settings.Node
	}
	return p
}

func TestEverySettingTakesEffectOrIsRejectedByName(t *testing.T) {
	exampleFiles(t)
	for _, s := range settings.All() {
		t.Run(s.Flag, func(t *testing.T) {
			sources := map[string]Settings{"--" + s.Flag: givenBy(t, ServerCommand, "--"+s.Flag+"="+s.Example)}
			t.Setenv(s.Env(), s.Example)
			sources[s.Env()] = givenBy(t, ServerCommand)
			var err error
			if sources["c.yaml:3: "+s.Field], err = parsed(t, ".", exampleYAML(s)).Settings(); err != nil {
				t.Fatal(err)
			}
			for name, g := range sources {
				if !slices.Equal(g[s].Text, []string{s.Example}) {
					t.Fatalf("%s gives %q", name, g[s].Text)
				}
				if s.ReadBy != 0 {
					checkChange(t, s, name, g)
				} else if !(ControlPlaneJoin{}).With(g).Given() {
					t.Errorf("%s is not used to join", name)
				}
			}
		})
	}
}

func checkChange(t *testing.T, s *settings.Setting, source string, g Settings) {
	t.Helper()
	for state, allowed := range map[settings.State]bool{settings.New: true, settings.Down: s.Change != settings.Never, settings.InUse: s.Change == settings.Anytime} {
		c := baseConfig()
		err := g.Apply(c, state)
		if !allowed {
			if err == nil || !strings.HasPrefix(err.Error(), source+": cannot be changed") || !reflect.DeepEqual(c, baseConfig()) {
				t.Errorf("%s in state %d: got %v and %+v", source, state, err, c)
			}
			continue
		}
		text, encodeErr := json.Marshal(c)
		saved := &config.Config{}
		if err := errors.Join(err, encodeErr, json.Unmarshal(text, saved)); err != nil {
			t.Fatal(err)
		}
		// The node connects to the API port, so it follows that too.
		if got := restarted(baseConfig(), saved); got != s.ReadBy && (s != settings.APIPort.Setting || got&s.ReadBy == 0) {
			t.Errorf("%s restarts processes %b, want %b", source, got, s.ReadBy)
		}
		if err := g.Apply(saved, settings.InUse); err != nil || restarted(c, saved) != 0 {
			t.Errorf("repeating %s is a change: %v", source, err)
		}
		if state == settings.Down && !s.Required {
			if err := givenBy(t, UpCommand, "--"+s.Flag+"=").Apply(saved, state); err != nil || restarted(baseConfig(), saved) != 0 {
				t.Errorf("an empty --%s does not restore the default: %v", s.Flag, err)
			}
		}
	}
	if s.AcceptedBy(settings.Agent) {
		n := baseConfig().Node()
		if err := n.Update(func(c *config.Config) error { return g.Apply(c, settings.New) }); err != nil || !s.Changed(baseConfig().Node().AsConfig(), n.AsConfig()) {
			t.Errorf("an agent loses %s: %v", source, err)
		}
	} else if _, err := AgentSettings(nil, parsed(t, ".", exampleYAML(s))); err == nil || !strings.Contains(err.Error(), s.Field) {
		t.Errorf("an agent does not reject %s: %v", s.Field, err)
	}
}

func TestEverySharedSettingReachesItsScope(t *testing.T) {
	exampleFiles(t)
	for _, s := range settings.All() {
		if s.Secret && s.Scope == settings.Cluster {
			t.Errorf("--%s would be published in a ConfigMap", s.Flag)
		}
		from := baseConfig()
		if err := givenBy(t, ServerCommand, "--"+s.Flag+"="+s.Example).Apply(from, settings.New); err != nil {
			t.Fatal(err)
		}
		// An agent is offered more than its scope, as an edited ConfigMap could.
		shared, err := settings.Share(from, settings.ControlPlanes)
		if err != nil {
			t.Fatal(err)
		}
		for _, scope := range []settings.Scope{settings.ControlPlanes, settings.Cluster} {
			to := &config.Config{}
			if err := shared.Inherit(to, config.Paths{Dir: "inherited"}, scope, nil); err != nil {
				t.Fatal(err)
			}
			got, err := settings.Share(to, scope)
			if err != nil || s.Changed(&config.Config{}, to) != (s.Scope >= scope) || s.Scope >= scope && !slices.Equal(got.Values[s.Flag], shared.Values[s.Flag]) {
				t.Errorf("--%s in scope %d: inherited %q, %v", s.Flag, scope, got.Values[s.Flag], err)
			}
		}
	}
}

func TestAgentFollowsClusterWideSettings(t *testing.T) {
	s := newServer(t, nil)
	client, err := admin.Client(s.paths)
	if err != nil {
		t.Fatal(err)
	}
	publish := func(c *config.Config, args ...string) {
		t.Helper()
		if err := givenBy(t, ServerCommand, args...).Apply(c, settings.InUse); err != nil {
			t.Fatal(err)
		}
		if _, err := join.PublishSettings(t.Context(), client, c, config.Paths{Dir: t.TempDir()}); err != nil {
			t.Fatal(err)
		}
	}
	o := s.options(t, "one", s.token(t, time.Hour))
	start := func(args ...string) (*config.NodeConfig, error) {
		o.Settings = givenBy(t, AgentCommand, args...)
		return Join(t.Context(), o)
	}
	s.join(t, "before-any-are-published")
	first := baseConfig()
	publish(first, "--vxlan-port=4790", "--plain-http-registry=a")
	second := *first
	if _, err := start("--vxlan-port=4791"); err == nil || !strings.HasPrefix(err.Error(), "--vxlan-port: the cluster uses 4790") {
		t.Errorf("another VXLAN port: %v", err)
	}
	if n, err := start("--proxy-mode=iptables"); err != nil || n.PodNetwork.VXLANPort != 4790 || !slices.Equal(n.PlainHTTPRegistries, []string{"a"}) {
		t.Fatalf("after joining: %+v, %v", n, err)
	}
	publish(first, "--proxy-mode=ipvs", "--plain-http-registry=b")
	publish(&second) // a control plane that restarts with the old values does not revert the change
	if n, err := start(); err != nil || n.PodNetwork.ProxyMode != ProxyIPTables || !slices.Equal(n.PlainHTTPRegistries, []string{"b"}) {
		t.Errorf("after a restart: %+v, %v", n, err)
	}
}

func TestSecretsFromFilesAndVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, content := range []string{"abc", "abc\n", "\ufeff abc\r\n\r\n", "\xff\xfea\x00b\x00c\x00"} {
		if err := os.WriteFile("secret", []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("SKIFF_CERTIFICATE_KEY_FILE", "secret")
		t.Setenv("SKIFF_TOKEN", "overridden")
		g := givenBy(t, ServerCommand, "--token-file=secret")
		file, err := parsed(t, ".", "join: {tokenFile: secret}").Settings()
		if err != nil || settings.Token.In(g) != "abc" || settings.CertificateKey.In(g) != "abc" || settings.Token.In(file) != "abc" {
			t.Errorf("%q: got %v and %v, %v", content, g, file, err)
		}
		if os.Getenv("SKIFF_TOKEN") != "" {
			t.Error("child processes would inherit the token")
		}
	}
}

func TestInvalidSettingsAreNamed(t *testing.T) {
	for args, want := range map[string]string{
		"--proxy-mode=userspace":                   `--proxy-mode: unknown value "userspace" (supported: nftables, iptables, ipvs)`,
		"--pod-network=host-gw":                    `--pod-network: unknown value "host-gw"`,
		"--cni-conf-dir=net.d":                     `--cni-conf-dir: "net.d" must be an absolute path`,
		"--cni-bin-dir=/a,b":                       `--cni-bin-dir: "b" must be an absolute path`,
		"--container-runtime-endpoint=/run/c.sock": "--container-runtime-endpoint: ",
		"--container-runtime-endpoint=unix://c":    "--container-runtime-endpoint: ",
		"--api-port=70000":                         `--api-port: "70000" is not a port`,
		"--network-policy=maybe":                   "--network-policy: want true or false",
		"--register-with-taints=a=b":               "--register-with-taints: taint a: effect",
		"--registry-auth=user:hunter2":             "--registry-auth: item 1 is not of the form",
		"--token=hunter2 --token-file=x":           "--token and --token-file are both set",
		"--token-file=/dev/null":                   "--token-file: /dev/null is empty",
		"--token-file=/dev/zero":                   "--token-file: /dev/zero is larger than the limit",
	} {
		if _, err := parseSettings(ServerCommand, strings.Fields(args)...); err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %s", args, err, want)
		}
	}
}

// applyOptions applies the settings in o, as Up does.
func applyOptions(c *config.Config, o UpOptions, state settings.State) error {
	if err := o.collectSettings(); err != nil {
		return err
	}
	return o.Settings.Apply(c, state)
}

func TestPrecedence(t *testing.T) {
	t.Setenv("SKIFF_PROXY_MODE", "iptables")
	t.Setenv("SKIFF_VXLAN_PORT", "2")
	c := baseConfig()
	o := UpOptions{
		Settings: givenBy(t, UpCommand, "--vxlan-port=1", "--plain-http-registry=flag"),
		File:     parsed(t, ".", "network: {vxlanPort: 3, proxyMode: ipvs, policy: False}\nregistries: {plainHTTP: [file]}"),
	}
	want := PodNetworkConfig{VXLANPort: 1, ProxyMode: ProxyIPTables, NoPolicy: true}
	if err := applyOptions(c, o, settings.InUse); err != nil || !reflect.DeepEqual(c.PodNetwork, want) || !slices.Equal(c.PlainHTTPRegistries, []string{"file", "flag"}) {
		t.Errorf("got %+v, %v", c, err)
	}
}
