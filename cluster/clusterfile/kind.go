package clusterfile

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"strconv"
	"strings"

	"github.com/skiff-k8s/skiff/version"
)

const kindAPIVersion = "kind.x-k8s.io/v1alpha4"

type kindCluster struct {
	APIVersion            string         `yaml:"apiVersion"`
	Kind                  string         `yaml:"kind"`
	Name                  string         `yaml:"name"`
	Nodes                 []kindNode     `yaml:"nodes"`
	Networking            kindNetworking `yaml:"networking"`
	FeatureGates          opaque         `yaml:"featureGates"`
	RuntimeConfig         opaque         `yaml:"runtimeConfig"`
	KubeadmPatches        opaque         `yaml:"kubeadmConfigPatches"`
	KubeadmJSONPatches    opaque         `yaml:"kubeadmConfigPatchesJSON6902"`
	ContainerdPatches     opaque         `yaml:"containerdConfigPatches"`
	ContainerdJSONPatches opaque         `yaml:"containerdConfigPatchesJSON6902"`
}

type kindNode struct {
	Role               string            `yaml:"role"`
	Image              string            `yaml:"image"`
	Labels             map[string]string `yaml:"labels"`
	Mounts             opaque            `yaml:"extraMounts"`
	Ports              []kindPort        `yaml:"extraPortMappings"`
	KubeadmPatches     []string          `yaml:"kubeadmConfigPatches"`
	KubeadmJSONPatches opaque            `yaml:"kubeadmConfigPatchesJSON6902"`
}

type kindPort struct {
	ContainerPort uint16     `yaml:"containerPort"`
	HostPort      uint16     `yaml:"hostPort"`
	Listen        netip.Addr `yaml:"listenAddress"`
	Protocol      string     `yaml:"protocol"`
}

type kindNetworking struct {
	IPFamily          string     `yaml:"ipFamily"`
	APIServerAddress  netip.Addr `yaml:"apiServerAddress"`
	APIServerPort     int        `yaml:"apiServerPort"`
	PodSubnet         string     `yaml:"podSubnet"`
	ServiceSubnet     string     `yaml:"serviceSubnet"`
	DisableDefaultCNI bool       `yaml:"disableDefaultCNI"`
	KubeProxyMode     string     `yaml:"kubeProxyMode"`
	DNSSearch         []string   `yaml:"dnsSearch"`
}

const (
	useComponentArgs = "use --kubelet-arg, --kube-apiserver-arg and the like"
	useRegistryFlags = "configure registries with --registry-mirror"
)

func (t *translation) kindCluster(k kindCluster) {
	if k.APIVersion != kindAPIVersion {
		t.reject("apiVersion", "want %s, not %q", kindAPIVersion, k.APIVersion)
	}
	t.file.Kind = k.Kind
	t.set("kind", "kind")
	if t.file.Name = k.Name; k.Name != "" {
		t.set("name", "name")
	}
	t.unsupported(k.FeatureGates, "featureGates", "feature gates are fixed at this version's defaults")
	t.unsupported(k.RuntimeConfig, "runtimeConfig", "the set of served APIs is fixed")
	t.unsupported(k.KubeadmPatches, "kubeadmConfigPatches", useComponentArgs)
	t.unsupported(k.KubeadmJSONPatches, "kubeadmConfigPatchesJSON6902", useComponentArgs)
	t.unsupported(k.ContainerdPatches, "containerdConfigPatches", useRegistryFlags)
	t.unsupported(k.ContainerdJSONPatches, "containerdConfigPatchesJSON6902", useRegistryFlags)
	t.kindNetworking(k.Networking)
	if len(k.Nodes) > 0 {
		t.kindNodes(cmp.Or(k.Name, "kind"), k.Nodes)
	}
}

// kindNodes makes the control plane the first node, and names the workers as kind does.
func (t *translation) kindNodes(cluster string, nodes []kindNode) {
	t.set("nodes", "nodes")
	t.set("ports", "nodes")
	f := t.file
	f.Nodes = make([]Node, 1)
	for i, n := range nodes {
		origin := fmt.Sprintf("nodes[%d]", i)
		switch n.Role {
		case "", "control-plane":
			t.unsupported(opaque(f.Has("nodes[0]")), origin+".role", "a host runs one control plane; make this node a worker")
			t.kindNode(0, origin, n)
		case "worker":
			name, index := cluster+"-worker", len(f.Nodes)
			if index > 1 {
				name += strconv.Itoa(index)
			}
			f.Nodes = append(f.Nodes, Node{Name: name})
			t.kindNode(index, origin, n)
		default:
			t.reject(origin+".role", "want control-plane or worker, not %q", n.Role)
		}
	}
	if !f.Has("nodes[0]") {
		t.reject("nodes", "one node must have the role control-plane")
	}
}

func (t *translation) kindNode(index int, origin string, n kindNode) {
	path, node := fmt.Sprintf("nodes[%d]", index), &t.file.Nodes[index]
	t.set(path, origin)
	minor := version.Kubernetes[:strings.LastIndex(version.Kubernetes, ".")+1]
	t.unsupported(opaque(n.Image != "" && !strings.Contains(n.Image, "kindest/node:"+minor)), origin+".image", "nodes have no image and run Kubernetes "+version.Kubernetes)
	t.unsupported(n.Mounts, origin+".extraMounts", "nodes share the host's file system; use the host's path in hostPath volumes")
	t.unsupported(n.KubeadmJSONPatches, origin+".kubeadmConfigPatchesJSON6902", useComponentArgs)
	labels := map[string]string{}
	maps.Copy(labels, n.Labels)
	for i, patch := range n.KubeadmPatches {
		t.unsupported(opaque(!addPatchLabels(labels, patch)), fmt.Sprintf("%s.kubeadmConfigPatches[%d]", origin, i), "a patch can set only node-labels; "+useComponentArgs)
	}
	if len(labels) > 0 {
		node.Labels = labels
		t.set(path+".labels", origin+".labels")
	}
	for i, p := range n.Ports {
		at := fmt.Sprintf("%s.extraPortMappings[%d]", origin, i)
		if p.ContainerPort == 0 {
			t.reject(at, "containerPort is missing")
		}
		t.set(fmt.Sprintf("ports[%d]", len(t.file.Ports)), at)
		t.file.Ports = append(t.file.Ports, Port{HostPort: p.HostPort, NodePort: p.ContainerPort, Node: node.Name, Protocol: strings.ToUpper(p.Protocol), Listen: p.Listen})
	}
}

// addPatchLabels reads a kubeadm patch that only sets node labels, as Ingress setups have. It
// returns false for any other patch.
func addPatchLabels(labels map[string]string, text string) bool {
	var patch struct {
		APIVersion   string `yaml:"apiVersion"`
		Kind         string `yaml:"kind"`
		Registration struct {
			Args struct {
				Labels string `yaml:"node-labels"`
			} `yaml:"kubeletExtraArgs"`
		} `yaml:"nodeRegistration"`
	}
	const maxPatch = 4 << 10 // aliases can repeat a patch many times
	if len(text) > maxPatch {
		return false
	}
	d := foreignDecoder("")
	root, err := d.parse([]byte(text))
	if err != nil || d.value(root, "", reflect.ValueOf(&patch).Elem()) != nil {
		return false
	}
	for _, label := range commaSeparated(patch.Registration.Args.Labels) {
		key, value, _ := strings.Cut(label, "=")
		labels[key] = value
	}
	return patch.Kind == "InitConfiguration" || patch.Kind == "JoinConfiguration"
}

func commaSeparated(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}

func (t *translation) kindNetworking(n kindNetworking) {
	t.unsupported(opaque(n.APIServerAddress.IsValid() && !n.APIServerAddress.IsUnspecified()), "networking.apiServerAddress", "the API server listens on all addresses")
	t.unsupported(opaque(n.DisableDefaultCNI), "networking.disableDefaultCNI", "use --cni-conf-dir")
	t.unsupported(n.DNSSearch != nil, "networking.dnsSearch", "nodes use the host's search domains")
	t.unsupported(n.KubeProxyMode == "none", "networking.kubeProxyMode", "use --without kube-proxy")
	net := &t.file.Network
	if net.ProxyMode = n.KubeProxyMode; n.KubeProxyMode != "" {
		t.set("network.proxyMode", "networking.kubeProxyMode")
	}
	switch port := n.APIServerPort; {
	case port < -1 || port > 65535:
		t.reject("networking.apiServerPort", "%d is not a port from 1 to 65535", port)
	case port > 0: // 0 and -1 ask for any free port
		t.file.APIServer.Port = new(uint16(port))
		t.set("apiServer.port", "networking.apiServerPort")
	}
	// The pod ranges select the cluster's IP families.
	defaultPods, known := map[string]string{"": "", "ipv4": "", "ipv6": "fd00:10:244::/56", "dual": "10.244.0.0/16,fd00:10:244::/56"}[n.IPFamily]
	if !known {
		t.reject("networking.ipFamily", "want ipv4, ipv6 or dual, not %q", n.IPFamily)
		return
	}
	net.PodCIDRs = t.kindSubnets("network.podCIDRs", "networking.podSubnet", cmp.Or(n.PodSubnet, defaultPods), n.IPFamily)
	net.ServiceCIDRs = t.kindSubnets("network.serviceCIDRs", "networking.serviceSubnet", n.ServiceSubnet, n.IPFamily)
}

func (t *translation) kindSubnets(path, origin, text, family string) (out []netip.Prefix) {
	items := commaSeparated(text)
	for _, item := range items {
		p, err := netip.ParsePrefix(item)
		if err != nil {
			t.reject(origin, "%q is not a CIDR such as 10.244.0.0/16", item)
			return nil
		}
		if family == "ipv4" && p.Addr().Is6() || family == "ipv6" && p.Addr().Is4() || family == "dual" && len(items) != 2 {
			t.reject(origin, "%s does not match ipFamily %s", text, family)
			return nil
		}
		t.set(path, origin)
		out = append(out, p)
	}
	return out
}
