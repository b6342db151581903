package settings

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/containers/image"
)

const newNode = "create a new node in another --data-dir"

var (
	NodeName = declare(Setting{
		Flag: "node-name", Field: "nodes[0].name", Example: "node-1",
		Usage: "name of this machine's node", Default: "the host name",
		ReadBy: ControlPlane | Node, Change: Never, Advice: newNode,
	}, text("name").checked(checkNodeName)).savedIn(func(c *config.Config) *string { return &c.NodeName })

	NodeLabels = declare(Setting{
		Flag: "node-labels", Field: "nodes[0].labels", Example: "disk=ssd",
		Usage:  "labels that this machine's node registers with",
		ReadBy: Node, Change: Never, Advice: "use kubectl label node",
	}, labels).savedIn(func(c *config.Config) *map[string]string { return &c.Labels })

	NodeTaints = declare(Setting{
		Flag: "register-with-taints", Field: "nodes[0].taints", Example: "dedicated=batch:NoSchedule",
		Usage:  "taints that this machine's node registers with",
		ReadBy: Node, Change: Never, Advice: "use kubectl taint node",
	}, taints).savedIn(func(c *config.Config) *[]corev1.Taint { return &c.Taints })

	KubeletPort = declare(Setting{
		Flag: "kubelet-port", Field: "kubelet.port", Example: "11250",
		Usage: "port of the kubelet", Default: "10250; up and server take the next free port",
		ReadBy: Node, Change: Never, Advice: newNode, Scope: ControlPlanes,
	}, port).savedIn(func(c *config.Config) *uint16 { return &c.KubeletPort })

	KubeletArgs = declare(Setting{
		Flag: "kubelet-arg", Field: "kubelet.extraArgs", Example: "max-pods=200",
		Usage:  "flag of skiff kubelet for the built-in kubelet",
		ReadBy: Node, Scope: Cluster,
	}, extraArgs())

	CgroupRoot = declare(Setting{
		Flag: "cgroup-root", Field: "kubelet.cgroupRoot", Example: "/skiff-pods",
		Usage: "parent cgroup of all pods", Default: "/skiff-ID",
		ReadBy: Node, Change: Never, Advice: newNode,
	}, text("cgroup")).savedIn(func(c *config.Config) *string { return &c.CgroupRoot })

	RuntimeEndpoint = declare(Setting{
		Flag: "container-runtime-endpoint", Field: "kubelet.containerRuntimeEndpoint", Example: "unix:///run/containerd/containerd.sock",
		Usage: "CRI socket of an external container runtime", Default: "built-in",
		ReadBy: Node, Change: WhenDown,
	}, withDefault("built-in", text("socket").checked(checkSocket))).savedIn(func(c *config.Config) *string { return &c.RuntimeEndpoint })

	PlainHTTP = declare(Setting{
		Flag: "plain-http-registry", Field: "registries.plainHTTP", Example: "registry.local:5000",
		Usage:  "registries to pull from over HTTP instead of HTTPS",
		ReadBy: Node, Scope: Cluster, Additive: true,
	}, listOf(text("host[:port]").checked(checkRegistry))).savedIn(plainHTTP)

	Mirrors = declare(Setting{
		Flag: "registry-mirror", Field: "registries.mirrors", Example: "docker.io=https://mirror.example.com",
		Usage:  "mirror to try before a registry; * matches any registry",
		ReadBy: Node, Scope: Cluster,
	}, byRegistry("registry=url", listOf(text("url").checked(checkMirror)))).savedIn(func(c *config.Config) *map[string][]string { return &registries(c).Mirrors })

	RegistryAuth = declare(Setting{
		Flag: "registry-auth", Field: "registries.auth", Example: "registry.example.com=puller:secret",
		Usage:  "credentials for a registry or mirror",
		ReadBy: Node, Scope: ControlPlanes, Secret: true,
	}, byRegistry("registry=user:password", login)).savedIn(func(c *config.Config) *map[string]image.Auth { return &registries(c).Auth })

	RegistryCA = declare(Setting{
		Flag: "registry-ca-file", Field: "registries.caFile", Example: "registry-ca.pem",
		Usage:  "CA certificates to trust for registries, in addition to the host's",
		ReadBy: Node, Scope: Cluster,
	}, inputFile().checked(checkCertificates)).savedIn(func(c *config.Config) *string { return &registries(c).CAFile })
)

var labels = mapOf(List, "key=value,...",
	func(v []string) (string, error) { return v[len(v)-1], nil },
	func(v string) []string { return []string{v} },
).checked(func(l map[string]string) error { return config.ValidateNode(l, nil) })

var taints = listOf(scalar("key=value:effect", func(s string) (corev1.Taint, error) {
	key, effect, _ := strings.Cut(s, ":")
	key, value, _ := strings.Cut(key, "=")
	return corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)}, nil
}, func(t corev1.Taint) string { return t.ToString() })).checked(func(t []corev1.Taint) error { return config.ValidateNode(nil, t) })

var login = scalar("user:password", func(s string) (image.Auth, error) {
	user, password, _ := strings.Cut(s, ":")
	if user == "" || password == "" {
		return image.Auth{}, errors.New("both a user name and a password are required")
	}
	return image.Auth{Username: user, Password: password}, nil
}, func(a image.Auth) string {
	if a.Username == "" {
		return "" // a token, which only Go callers can set
	}
	return a.Username + ":" + a.Password
})

func byRegistry[T any](name string, value kind[T]) kind[map[string]T] {
	return mapOf(Pairs, name, value.parse, value.format).checked(func(m map[string]T) error {
		for _, host := range slices.Sorted(maps.Keys(m)) {
			if err := checkRegistry(host); err != nil {
				return err
			}
		}
		return nil
	})
}

func checkNodeName(name string) error {
	if errs := validation.IsDNS1123Subdomain(name); len(errs) > 0 {
		return fmt.Errorf("%q: %s", name, strings.Join(errs, "; "))
	}
	return nil
}

func checkSocket(endpoint string) error {
	if path, ok := strings.CutPrefix(endpoint, "unix://"); !ok || !filepath.IsAbs(path) {
		return fmt.Errorf("%q: want a socket such as unix:///run/containerd/containerd.sock, or built-in", endpoint)
	}
	return nil
}

func checkRegistry(host string) error {
	if strings.ContainsAny(host, "/ ") {
		return fmt.Errorf("%q: want a registry's host or host:port", host)
	}
	return nil
}

func checkMirror(url string) error {
	if !strings.HasPrefix(url, "http://") && !strings.HasPrefix(url, "https://") {
		return fmt.Errorf("%q: want http:// or https://", url)
	}
	return nil
}

func checkCertificates(path string) error {
	pem, err := readInput(path)
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(pem) {
		return fmt.Errorf("%s contains no PEM certificate", path)
	}
	return err
}
