package clusterfile

import (
	"reflect"
	"strings"
	"testing"
)

const kindHeader = "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\n"

// translations pairs other tools' files with the equivalent cluster file.
var translations = map[string]string{
	kindHeader + "nodes:\nfeatureGates: {}\nnetworking: {apiServerPort: -1}": "",
	kindHeader + "networking: {ipFamily: dual}":                              `network: {podCIDRs: [10.244.0.0/16, "fd00:10:244::/56"]}`,
	kindHeader + `name: dev
networking: {apiServerPort: 7443, serviceSubnet: 10.30.0.0/16, kubeProxyMode: ipvs, disableDefaultCNI: false}
nodes:
- role: worker
  labels: {ssd: true, rack: 010}
  extraPortMappings: [{containerPort: 53, hostPort: 5353, protocol: udp, listenAddress: 127.0.0.1}]
- kubeadmConfigPatches:
  - |
    kind: InitConfiguration
    nodeRegistration:
      kubeletExtraArgs:
        node-labels: "ingress-ready=true"
  extraPortMappings: [{containerPort: 80, hostPort: 8081}]
- role: worker`: `name: dev
apiServer: {port: 7443}
network: {serviceCIDRs: [10.30.0.0/16], proxyMode: ipvs}
nodes: [{labels: {ingress-ready: "true"}}, {name: dev-worker, labels: {ssd: "true", rack: "010"}}, {name: dev-worker2}]
ports: [{hostPort: 5353, nodePort: 53, protocol: UDP, listenAddress: 127.0.0.1, node: dev-worker}, {hostPort: 8081, nodePort: 80}]`,
	`mirrors:
  quay.io:
  docker.io: {endpoint: ["localhost:5000", a.example, "https://b.example/v2/", "https://c.example/v2/hub"]}
configs:
  a.example: {auth: {username: u, password: 0123}, tls: {ca_file: ca.pem}}
  b.example: {auth: {auth: dTpwOnE=}, tls: {insecure_skip_verify: true, cert_file: ""}}`: `registries:
  mirrors: {docker.io: ["http://localhost:5000", "https://a.example", "https://b.example", "https://c.example/hub"]}
  auth: {a.example: {username: u, password: "0123"}, b.example: {username: u, password: "p:q"}}
  caFiles: {a.example: ca.pem}
  skipTLSVerify: [b.example]`,
}

func TestOtherToolsFilesAreTranslated(t *testing.T) {
	type meaning struct {
		file  File
		flags map[string][]string
	}
	read := func(text string) meaning {
		f, err := Parse("f", []byte(text))
		if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		m := meaning{*f, map[string][]string{}}
		for s, v := range f.inline() {
			m.flags[s.Flag] = v.Text
		}
		m.file.decoder = nil
		return m
	}
	for foreign, native := range translations {
		if got, want := read(foreign), read("apiVersion: "+APIVersion+"\nkind: Cluster\n"+native); !reflect.DeepEqual(got, want) {
			t.Errorf("%s\n got %+v\nwant %+v", foreign, got, want)
		}
	}
}

func TestTranslationErrorsNameTheOriginalField(t *testing.T) {
	for _, c := range [][]string{
		{kindHeader + "featureGates: {A: true}\nnodes: [{extraMounts: [{hostPath: /}]}, {}]", "f:3: featureGates: not supported", "f:4: nodes[0].extraMounts: not", "nodes[1].role: not"},
		{kindHeader + "nodes: [{image: 'kindest/node:v1.29.0'}]", "nodes[0].image: not supported"},
		{kindHeader + "nodes: [{role: worker}]", "role control-plane"},
		{kindHeader + "nodes: [{kubeadmConfigPatches: ['{kind: InitConfiguration, skipPhases: [a]}']}]", "kubeadmConfigPatches[0]: not supported"},
		{kindHeader + "nodes:\n- {role: worker, labels: {a: b c}}\n- {}", "f:4: nodes[0].labels.a:"},
		{kindHeader + "nodes: [{extraPortMappings: [{containerPort: 1, hostPort: 1, protocol: SCTP}]}]", "nodes[0].extraPortMappings[0].protocol:"},
		{kindHeader + "networking: {apiServerAddress: 127.0.0.1, disableDefaultCNI: true}", "apiServerAddress: not", "disableDefaultCNI: not"},
		{kindHeader + "networking: {kubeProxyMode: fast}", "f:3: networking.kubeProxyMode:"},
		{kindHeader + "networking: {ipFamily: ipv6, podSubnet: 10.1.0.0/16}", "podSubnet: 10.1.0.0/16 does not match"},
		{"```yaml\n" + kindHeader + "```", "Markdown code fence"},
		{kindHeader + "node: []", `unknown field "node"`},
		{"mirrors: {a: {rewrite: {x: y}, endpoint: ['https://m/api']}}", "mirrors.a.rewrite: not", "mirrors.a.endpoint[0]: the path"},
		{"mirrors: {a: {endpoints: []}}", `unknown field "endpoints"`},
		{"configs: {a: {tls: {cert_file: c}, auth: {token: t}}}", "configs.a.tls.cert_file: not", "configs.a.auth.token: not"},
		{"configs: {a: {auth: {username: u}}}", "configs: a: both a user name and a password"},
		{"configs: {a: {auth: {password: p}}}", "configs: a: both a user name and a password"},
	} {
		_, err := Parse("f", []byte(c[0]))
		for _, want := range c[1:] {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s\n got %v\nwant %s", c[0], err, want)
			}
		}
	}
}

func FuzzTranslate(f *testing.F) {
	for text := range translations {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := Parse("f", []byte(text)); err != nil && (!strings.HasPrefix(err.Error(), "f:") || strings.Contains(err.Error(), "\n")) {
			t.Errorf("want one line that names the file, got %q", err)
		}
	})
}
