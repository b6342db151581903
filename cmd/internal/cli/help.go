package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// helpText is the description and examples of a command.
type helpText struct{ long, example string }

const settingsHelp = `

Each setting can also come from a variable (--node-ip is SKIFF_NODE_IP) or from
the cluster file; a flag wins over a variable, and a variable over the file.
Settings are saved: an omitted one keeps its value, and an empty flag resets it.`

const standaloneHelp = `

It accepts the flags of its Kubernetes counterpart. Flags that have no effect
produce a warning, and unsupported ones are rejected by name.`

// help is indexed by command path.
var help = map[string]helpText{
	"skiff": {`skiff runs a whole Kubernetes cluster from one small binary: API server, etcd,
scheduler, controllers, kubelet, container runtime, Service proxy and DNS.`,
		`sudo skiff up --detach
kubectl get nodes`},
	"skiff up": {`Create a cluster on this host, or start an existing one. On a running cluster,
restart the processes whose settings changed; pods keep running.` + settingsHelp,
		`skiff up --detach
skiff up --name dev --nodes 3
skiff up --detach -f cluster.yaml`},
	"skiff down": {`Stop a cluster or agent and its pods, and remove the mounts, cgroups, links and
rules that skiff created. The data directory is kept unless --purge is set.`,
		`skiff down
skiff down --name dev --purge`},
	"skiff ls": {`List the clusters on this host, including those created with --data-dir. The
state reflects their processes only; skiff status also checks their health.`, `skiff ls -o json`},
	"skiff status": {`Show the processes of a cluster or agent, and check that the API server and the
nodes are ready. The exit status is 1 unless the state is Running.`,
		`skiff status
skiff status --name dev -o json`},
	"skiff logs": {`Print the logs of the control plane and node processes on this host, also when
they are stopped. Each log is rotated at 10 MiB, and three backups are kept.`,
		`skiff logs --tail 20 --follow
skiff logs control-plane`},
	"skiff kubeconfig": {`Print the administrator's kubeconfig. With --merge, add it to the first file in
KUBECONFIG, or to ~/.kube/config, of the user who ran sudo. Other entries are kept.`,
		`skiff kubeconfig --merge
skiff kubeconfig --name dev > dev.kubeconfig`},
	"skiff check": {`Check that this host can run a cluster, and print a fix for each requirement
that is missing. The exit status is 1 if any is missing.`,
		`skiff check --data-dir /data/skiff`},
	"skiff server": {`Run a control plane and a node in the foreground, and print the command that
joins other machines. With --server, join a cluster as an additional control
plane. Containers keep running when the command stops.` + settingsHelp,
		`skiff server --tls-san k8s.example.com
skiff server --control-plane-endpoint k8s.example.com:6443
skiff server --server k8s.example.com --token-file token --certificate-key-file key`},
	"skiff agent": {`Join a cluster and run this machine as a worker node in the foreground. The agent
inherits the cluster-wide settings each time it starts. Containers keep running
when the command stops.` + settingsHelp,
		`skiff agent --server https://192.0.2.1:6443 --token-file /etc/skiff/token
skiff agent --kubelet-arg max-pods=50`},
	"skiff token": {`Manage the bootstrap tokens that let machines join. Run it on a control plane.`, `skiff token create`},
	"skiff token create": {`Create a bootstrap token and print the command to run on the new machine. Keep
the token secret: it lets a machine join, or replace an unreachable node.`,
		`skiff token create --ttl 1h
skiff token create --control-plane`},
	"skiff token ls": {`List the ID, expiry and description of each token. Secrets are not shown.`, `skiff token ls`},
	"skiff token rm": {`Delete tokens by ID. Nodes that have joined use their own certificates and are
unaffected.`, `skiff token rm abcdef`},
	"skiff node": {`Add, list and remove the nodes that run in network namespaces on this host.
Without a subcommand, run the node process that skiff up starts.`, `skiff node ls`},
	"skiff node add": {`Add a node to a running cluster and wait until it is Ready. The host's CPU and
memory are divided equally among its nodes.`, `skiff node add batch --labels pool=batch --taints batch=true:NoSchedule`},
	"skiff node ls": {`List the cluster's nodes with their status, address and process ID.`, `skiff node ls --name dev`},
	"skiff node rm": {`Drain an additional node on this host, then delete the node and its data.`, `skiff node rm batch --timeout 1m`},
	"skiff image":   {`Load, list and remove images on the nodes of a running cluster on this host.`, `skiff image ls`},
	"skiff image load": {`Load images from a docker save archive, an OCI archive or an OCI layout, so that
pods can use them without a registry. An archive may be compressed with gzip or
zstd, and may come from a pipe or from standard input (-). An argument that is
not a file names an image in Docker or Podman.`,
		`skiff image load app.tar
skiff image load example.com/app:v1
podman save app:v1 | sudo skiff image load -`},
	"skiff image ls": {`List the images on each node with their ID and size.`, `skiff image ls --node batch`},
	"skiff image rm": {`Remove images by name or ID from the nodes on this host.`, `skiff image rm example.com/app:v1`},
	"skiff manifests": {`Files in DATA-DIR/manifests are applied to the cluster automatically. Show the
state and errors of each file. The exit status is 1 unless all are applied.`, `skiff manifests`},
	"skiff etcd":           {`Inspect, back up and repair the embedded etcd. Run it on a control plane.`, `skiff etcd status`},
	"skiff etcd member":    {`List, remove and repair etcd members. Each control plane runs one member.`, `skiff etcd member ls`},
	"skiff etcd member ls": {`List the members with their role, peer address, database size and Raft index.`, `skiff etcd member ls`},
	"skiff etcd member rm": {`Remove a member by name or ID, for example after losing its machine. To join
again, that machine must first run skiff down --purge.`, `skiff etcd member rm server-3`},
	"skiff etcd snapshot": {`Save, verify and restore snapshots. They use the same format as etcdutl.`, `skiff etcd snapshot save backup.db`},
	"skiff etcd snapshot save": {`Write the state of a running cluster to a file. The file contains all Secrets.
A restore also needs cluster.json and pki/ from the data directory.`, `skiff etcd snapshot save backup.db`},
	"skiff etcd snapshot status": {`Verify the hash of a snapshot and print its revision, key count and size.`, `skiff etcd snapshot status backup.db`},
	"skiff etcd snapshot restore": {`Replace the state of a stopped cluster with a snapshot. The previous state is
moved aside. The result has one member; other control planes must join again.`,
		`skiff down
skiff etcd snapshot restore backup.db
skiff up --detach`},
	"skiff version": {`Print the version and commit of skiff, and the Kubernetes version that it serves.`, `skiff version`},
	"skiff control-plane": {`Run etcd, the API server, the scheduler and the controllers from an existing
data directory. skiff up and skiff server start this process for you.`, `skiff control-plane --data-dir /var/lib/skiff/default`},
	"skiff containers": {`Serve the built-in container runtime on a CRI socket, for any kubelet or crictl.`,
		`skiff containers --listen unix:///run/skiff-cri.sock
skiff containers --down`},
	"skiff kube-apiserver": {`Run the API server on an external or embedded etcd.` + standaloneHelp,
		`skiff kube-apiserver --etcd-servers https://192.0.2.5:2379 --client-ca-file ca.crt \
  --tls-cert-file apiserver.crt --tls-private-key-file apiserver.key \
  --service-account-issuer https://kubernetes.default.svc \
  --service-account-key-file sa.pub --service-account-signing-key-file sa.key`},
	"skiff kube-scheduler":          {`Run the scheduler against any API server.` + standaloneHelp, `skiff kube-scheduler --kubeconfig scheduler.conf`},
	"skiff kube-controller-manager": {`Run the controllers against any API server.` + standaloneHelp, `skiff kube-controller-manager --kubeconfig controller-manager.conf`},
	"skiff cloud-controller-manager": {`Run the node, route and load balancer controllers of a cloud provider.` + standaloneHelp,
		`skiff cloud-controller-manager --kubeconfig admin.conf --cloud-provider baremetal`},
	"skiff kubelet": {`Run the kubelet on any CRI runtime.` + standaloneHelp,
		`skiff kubelet --kubeconfig kubelet.conf --container-runtime-endpoint unix:///run/containerd/containerd.sock`},
	"skiff kube-proxy": {`Run the Service proxy against any API server.` + standaloneHelp, `skiff kube-proxy --kubeconfig proxy.conf --proxy-mode nftables`},
}

// describe adds the help text to a command and its subcommands.
func describe(cmd *cobra.Command) {
	if h, ok := help[cmd.CommandPath()]; ok {
		cmd.Long, cmd.Example = h.long, "  "+strings.ReplaceAll(h.example, "\n", "\n  ")
	}
	for _, sub := range cmd.Commands() {
		describe(sub)
	}
}

// addGroup adds commands under a heading of the root's help.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
	}
}
