package why

import (
	"regexp"
	"slices"
)

// rule maps a message from skiff, upstream Kubernetes, containerd or CRI-O to a fix. Patterns
// ignore case and are compiled on use, since every skiff process links this package.
type rule struct{ pattern, fix string }

func (r rule) matches(message string) bool {
	return regexp.MustCompile("(?i)" + r.pattern).MatchString(message)
}

// fixFor returns the fix of the first matching rule. Each table ends in a rule that always matches.
func fixFor(rules []rule, message string) string {
	return rules[slices.IndexFunc(rules, func(r rule) bool { return r.matches(message) })].fix
}

var (
	missingKey       = rule{`couldn't find key|non-existent (config|secret) key`, "Add the key to the ConfigMap or Secret, or correct the reference to it."}
	missingConfigMap = rule{`configmaps? "[^"]*" not found`, "Create the ConfigMap in the pod's namespace, or correct its name."}
	missingSecret    = rule{`secrets? "[^"]*" not found`, "Create the Secret in the pod's namespace, or correct its name."}
)

var createFixes = []rule{
	{`exceeded quota`, "Raise the ResourceQuota, lower the requests, or delete other workloads in the namespace."},
	{`failed quota`, "Set the requests and limits that the ResourceQuota requires, or add a LimitRange with defaults."},
	{`violates PodSecurity`, "Change the pod template as the message lists, or relax the namespace's pod-security.kubernetes.io/enforce label."},
	{`serviceaccounts? "[^"]*" not found`, "Create the ServiceAccount, or correct serviceAccountName."},
	{`no PriorityClass`, "Create the PriorityClass, or correct priorityClassName."},
	{`RuntimeClass "`, "Create the RuntimeClass, or correct runtimeClassName."},
	{`(usage|ratio) per (Container|Pod|PersistentVolumeClaim)`, "Keep requests and limits within the namespace's LimitRange."},
	{`failed calling webhook`, "Restore the webhook's Service, or delete its webhook configuration if it was uninstalled."},
	{`denied (the )?request`, "Change the pod template to satisfy the admission policy or webhook."},
	{`being terminated`, "Use a namespace that is not being deleted."},
	{``, "Correct the template so that the API server accepts it."},
}

// The scheduler lists reasons for all nodes. Later filters come first here, because the nodes
// that reached them are the closest to fitting.
var schedulingFixes = []rule{
	{`resourceclaim|cannot allocate all claims`, "Check that the pod's ResourceClaims exist and that a node has free matching devices."},
	{`anti-affinity`, "Add nodes, run fewer replicas, or make the anti-affinity preferred instead of required."},
	{`pod affinity`, "Start the pods that podAffinity requires, or relax it."},
	{`topology spread`, "Add or label nodes for the topologyKey, or set whenUnsatisfiable to ScheduleAnyway."},
	{`ReadWriteOncePod`, "Stop the other pod that uses the claim, or give each pod its own claim."},
	{`volume node affinity|PersistentVolume's node affinity|volume zone`, "Let the pod run on a node that can access its volume, or use a new claim."},
	{`persistent volumes to bind|enough free storage`, "Provide a PersistentVolume or storage capacity on a node that the pod can use."},
	{`max volume count`, "Add a node, or attach fewer volumes."},
	{`persistentvolumeclaim`, "Make sure that the pod's claims exist and are bound."},
	{`Insufficient [^ ]+/`, "Add a node with this resource and install its device plugin, or remove the request."},
	{`Insufficient`, "Lower the pod's requests, free capacity, or add a node."},
	{`Too many pods`, "Add a node, or raise the kubelet's maxPods."},
	{`free ports`, "Change or remove the hostPort, or add a node."},
	{`node affinity`, nodeSelectorFix},
	{`taint`, "Add a toleration or remove the taint. A node.kubernetes.io taint clears when the node recovers."},
	{`were unschedulable`, "Uncordon a node with kubectl uncordon."},
	{`no nodes available`, "Add a node to the cluster."},
	{``, "Relax the pod's constraints, or add a node that satisfies them."},
}

const nodeSelectorFix = "Label a node to match, or correct the pod's nodeSelector or node affinity."

var mountFixes = []rule{
	missingKey, missingConfigMap, missingSecret,
	{`hostPath type check`, "Create the path on the node, or correct the hostPath's path or type."},
	{`Multi-Attach`, "Stop the pod that uses the volume on another node; for a Deployment, use the Recreate strategy."},
	{`registered CSI drivers`, "Install the CSI driver, and check that its plugin runs on this node."},
	{``, "Check the volume's definition and the storage driver's log on the node."},
}

var sandboxFixes = []rule{
	{`no IP addresses available|failed to (allocate|assign)`, "Free pod IP addresses on the node, or enlarge its pod CIDR."},
	{`no runtime for|runtime handler`, "Configure the RuntimeClass's handler on the node, or remove runtimeClassName."},
	{`network|\bcni\b`, "Install a network plugin, or check that it runs on this node."},
	{``, "Check the kubelet's and the container runtime's logs on the node."},
}

var pullFixes = []rule{
	{`^InvalidImageName`, "Correct the image reference: it has the form registry/repository:tag, with a lower-case repository."},
	{`^ErrImageNeverPull`, "Load the image onto the node (on skiff: skiff image load), or change imagePullPolicy."},
	{`toomanyrequests|too many requests|rate limit`, "The registry is rate limiting: authenticate with imagePullSecrets, or use a mirror."},
	{`x509:`, "Make the node trust the registry's certificate (on skiff: --registry-ca-file)."},
	{`HTTP response to HTTPS`, "Serve the registry over HTTPS, or allow HTTP for it (on skiff: --plain-http-registry)."},
	{`no match for platform|no matching manifest|no child with platform|no image found in`, "Use an image that is built for the node's architecture."},
	{`no space left`, "Free disk space on the node."},
	{` unauthorized| denied| forbidden|authentication required|authorization failed|no basic auth`, "Check the repository name; if it is private, add valid credentials to imagePullSecrets."},
	{`not found|(manifest|name)[ _]unknown`, "Correct the image name or tag, or push the image."},
	{`dial tcp|no such host|i/o timeout|handshake timeout|deadline exceeded|connection re`, "Check the registry's address, and the node's DNS, proxy and firewall."},
	{``, "Check the image name, the pull credentials and the node's access to the registry."},
}

var startFixes = []rule{
	missingKey, missingConfigMap, missingSecret,
	{`^PostStartHookError`, postStartFix},
	{`runAsNonRoot|non-root policy`, "Set securityContext.runAsUser to a non-zero UID, or use an image with a numeric non-root user."},
	{`exec format error`, "Use an image that is built for the node's architecture."},
	{`executable file|exec[: ].*(no such file|permission denied)|no command specified`, "Set command to an executable that exists in the image."},
	{``, "Correct the container's configuration as the message describes."},
}

const postStartFix = "Correct the postStart hook: the container is killed when it fails."

var probeFixes = []rule{
	{`connection refused`, "Point the probe at the port that the application serves, and listen on all addresses rather than on localhost."},
	{`statuscode: 40\d`, "Point the probe at a path that exists and needs no authentication."},
	{`timeout|timed out|deadline exceeded`, "Raise the probe's timeoutSeconds, or find out why the application responds slowly."},
	{``, "Check the application's log and the probe's definition; allow more time if the application starts slowly."},
}
