package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"syscall"
	"time"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
	"github.com/skiff-k8s/skiff/cluster/internal/serving"
	"github.com/skiff-k8s/skiff/cluster/process"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/containers"
	"github.com/skiff-k8s/skiff/internal/repair"
	"github.com/skiff-k8s/skiff/network/dns"
)

// RunNode runs the kubelet, the container runtime, the proxy, DNS and the pod network
// of the node in dir until ctx ends. Containers and rules stay as they are then.
func RunNode(ctx context.Context, dir string, args KubeletArgs) error {
	n, credentials, err := admin.NodeOf(dir)
	if err != nil {
		return err
	}
	// Volumes' files get their modes from us, not from the shell that started skiff.
	syscall.Umask(0o022)
	p := config.Paths{Dir: dir}
	lock, err := process.Lock(p.Lock(config.Node))
	if err != nil {
		return err
	}
	defer lock.Close()
	creds, err := credentials()
	if err != nil {
		return err
	}
	log := serving.NewLogger()
	node, err := newNode(n, p, creds, args, log)
	if err != nil {
		return err
	}
	if err := addPortMaps(node, n, p, log); err != nil {
		return err
	}
	return runWithStopTimeout(ctx, node, log)
}

// stopTimeout bounds shutdown. The node's state is on disk and in the kernel and survives a crash,
// so nothing is lost by leaving a component that waits for the API server.
const stopTimeout = 4 * time.Second

func runWithStopTimeout(ctx context.Context, c component.Component, log *slog.Logger) error {
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(stopTimeout):
		log.Warn("components did not stop in time; exiting anyway", "timeout", stopTimeout)
		return nil
	}
}

// newNode composes a node; nothing runs before the group does, but the bridge is as the last run left it.
func newNode(n *config.NodeConfig, p config.Paths, creds *admin.NodeCredentials, args KubeletArgs, log *slog.Logger) (*component.Group, error) {
	client, err := Client(n, creds)
	if err != nil {
		return nil, err
	}
	shared := serviceInformers(client)
	group := component.NewGroup(log)
	// What needs the API server, which may come later or go away for a while.
	clients, err := creds.Renewal(n, client, log.With("component", "certificates"))
	if err != nil {
		return nil, err
	}
	setZone := func(string) {}
	if !n.Lacks(config.Proxy) {
		px, members, err := proxyMembers(n, p, client, shared, log.With("component", "proxy"))
		if err != nil {
			return nil, err
		}
		setZone = px.SetZone
		clients = append(clients, members...)
		balancers, err := newAnnouncer(n, shared, log.With("component", "load balancers"))
		if err != nil {
			return nil, err
		}
		clients = append(clients, component.Member{Name: "load balancers", Component: balancers})
	}
	if !n.Lacks(config.Kubelet) {
		more, err := newPodNode(n, p, creds, args, client, shared, setZone, group, log)
		if err != nil {
			return nil, err
		}
		clients = append(clients, more...)
	}
	group.Add(component.Member{Name: "informers", Background: true, Component: runInformers(shared)})
	if n.PartOf == "" {
		clients = append(clients, component.Member{Name: "node links", Component: component.Func(func(ctx context.Context) error {
			return hostnet.RepairNodeLinks(ctx, p, log.With("component", "network"))
		})})
	}
	for _, m := range clients {
		m.Background = true
		group.Add(m)
	}
	group.Add(serving.Trim())
	return group, nil
}

// newPodNode composes what runs pods: runtime, pod network with DNS, kubelet. The runtime
// joins group; what talks to the API server is returned.
func newPodNode(n *config.NodeConfig, p config.Paths, creds *admin.NodeCredentials, args KubeletArgs, client kubernetes.Interface, shared informers.SharedInformerFactory, setZone func(string), group *component.Group, log *slog.Logger) ([]component.Member, error) {
	sandboxes, err := newSandboxNetwork(n, p, log.With("component", "network"))
	if err != nil {
		return nil, err
	}
	events, sendEvents := newRecorder(client, "network-policy", n.NodeName)
	if sandboxes.policies, err = newPolicies(n, p, client, sandboxes.attached, events, log.With("component", "network policy")); err != nil {
		return nil, err
	}
	upstreams, err := upstreamResolvers(resolvConf(n))
	if err != nil {
		return nil, err
	}
	names, err := dns.New(dns.Config{Domain: n.Domain, Informers: shared, Upstreams: upstreams, Logger: log.With("component", "dns")})
	if err != nil {
		return nil, err
	}
	network, err := newPodNetwork(n, p, client, sandboxes.bridge, names, setZone, log.With("component", "network"))
	if err != nil {
		return nil, err
	}
	kubelet, err := newKubelet(n, p, creds, args, log.With("component", "kubelet"))
	if err != nil {
		return nil, err
	}
	members := []component.Member{
		sendEvents,
		{Name: "host firewall", Component: openFirewall(n, log)},
		{Name: "DNS redirect", Component: &repair.Check{Name: "DNS redirect rules", Repair: network.redirect.Repair, Logger: log}},
		{Name: "resolvers", Component: followResolvers(n, names, log)},
	}
	members = append(members, sandboxes.repairs(log)...)
	if n.RuntimeEndpoint != "" {
		members = append(members, component.Member{Name: "CNI configuration", Component: newRuntimeCNI(n, p, sandboxes.bridge, log.With("component", "network"))})
	} else {
		cri, err := containers.New(runtimeConfig(n, p, sandboxes, log.With("component", "containers")))
		if err != nil {
			return nil, err
		}
		// A kubelet that finds no runtime reports its node NotReady, and the node lifecycle
		// controller then takes Ready from pods that never stopped running.
		group.Add(component.Member{Name: "containers", Component: cri, Ready: func(ctx context.Context) error { return waitSocket(ctx, p.CRISocket()) }})
	}
	volumes, err := newLocalPath(n, p, client, log)
	if err != nil {
		return nil, err
	}
	return append(members,
		component.Member{Name: "local-path", Component: volumes},
		component.Member{Name: "network", Component: network},
		policyMember(n, sandboxes.policies),
		component.Member{Name: "kubelet", Component: kubelet},
	), nil
}

// waitSocket returns once something serves a unix socket.
func waitSocket(ctx context.Context, path string) error {
	return serving.Poll(ctx, 2*time.Millisecond, func(ctx context.Context) error {
		conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
		if err != nil {
			return fmt.Errorf("connect to the runtime: %w", err)
		}
		return conn.Close()
	})
}

func runtimeConfig(n *config.NodeConfig, p config.Paths, network containers.Network, log *slog.Logger) containers.Config {
	return containers.Config{
		RootDir: p.Containers(), StateDir: p.Run() + "/containers", SocketPath: p.CRISocket(), CgroupRoot: n.CgroupRoot,
		Network: network, Registries: n.AllRegistries(), Logger: log,
	}
}

// PurgeContainers ends all containers from what is on disk.
func PurgeContainers(ctx context.Context, n *config.NodeConfig, p config.Paths) error {
	if n.PartOf != "" {
		// Links and rules go with the network namespace.
		return containers.Down(ctx, runtimeConfig(n, p, namespaceGone{}, slog.New(slog.DiscardHandler)))
	}
	quiet := slog.New(slog.DiscardHandler)
	sandboxes, err := newSandboxNetwork(n, p, quiet)
	if err != nil {
		return err
	}
	if n.RuntimeEndpoint != "" {
		return errors.Join(removePods(ctx, n), newRuntimeCNI(n, p, sandboxes.bridge, quiet).remove())
	}
	sandboxes.last = true
	return containers.Down(ctx, runtimeConfig(n, p, sandboxes, quiet))
}

// namespaceGone is the network of sandboxes whose node's namespace is taken away with all in it.
type namespaceGone struct{}

func (namespaceGone) Attach(context.Context, containers.Sandbox) (containers.Addresses, error) {
	return containers.Addresses{}, errors.New("the node is being removed")
}
func (namespaceGone) Detach(context.Context, containers.Sandbox) error { return nil }
func (namespaceGone) Ready(context.Context) error                      { return errors.New("the node is being removed") }
