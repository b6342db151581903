package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"

	"github.com/skiff-k8s/skiff/cluster/drain"
	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
	"github.com/skiff-k8s/skiff/cluster/internal/node"
	"github.com/skiff-k8s/skiff/cluster/internal/teardown"
	"github.com/skiff-k8s/skiff/cluster/process"
)

// RemoveNodeOptions say which further node to take away.
type RemoveNodeOptions struct {
	Dir, Name string
	// Force takes pods away that nothing makes again elsewhere.
	Force bool
	// Timeout of the drain; 0: none.
	Timeout  time.Duration
	Progress io.Writer
}

// RemoveNode drains a further node of a cluster that is up, and takes away the node and all that it
// made on this host. When the drain fails or ctx ends, the node stays, cordoned.
func RemoveNode(ctx context.Context, o RemoveNodeOptions) error {
	p := config.Paths{Dir: o.Dir}
	c, release, err := changeNodes(p)
	if err != nil {
		return err
	}
	defer release()
	if o.Name == c.NodeName {
		return fmt.Errorf("node %s is the cluster's first node; only skiff down removes it, together with the cluster", o.Name)
	}
	s := c.Spec(o.Name)
	if s == nil {
		return fmt.Errorf("the cluster has no additional node %s on this host (see skiff node ls); for a node on another machine, use kubectl drain and kubectl delete node, then run skiff down there", o.Name)
	}
	r := &Running{Config: c, Paths: p, steps: newSteps(o.Progress), opts: UpOptions{Progress: o.Progress}}
	if !s.Leaving {
		client, err := admin.Client(p)
		if err != nil {
			return err
		}
		within := ctx
		if o.Timeout > 0 {
			var cancel context.CancelFunc
			within, cancel = context.WithTimeout(ctx, o.Timeout)
			defer cancel()
		}
		if err := drain.Run(within, drain.Config{Client: client, Node: o.Name, Force: o.Force, Progress: o.Progress}); err != nil {
			return err
		}
		r.steps.done("drained")
		s.Leaving = true
		if err := c.Save(o.Dir); err != nil {
			return err
		}
	}
	// What has begun is brought to its end.
	if err := r.finishRemoval(context.WithoutCancel(ctx), o.Name); err != nil {
		return err
	}
	return writeShares(c, p)
}

// changeNodes holds the set of nodes of a cluster that is up.
func changeNodes(p config.Paths) (*config.Config, func(), error) {
	c, err := Open(p.Dir)
	if err != nil {
		return nil, nil, err
	}
	if os.Geteuid() != 0 {
		return nil, nil, errors.New("changing a cluster's nodes needs root")
	}
	if pid, err := process.Running(p.Lock(config.ControlPlane)); err != nil {
		return nil, nil, err
	} else if pid == 0 {
		return nil, nil, fmt.Errorf("cluster %q is not running; start it with skiff up --data-dir %s", c.Name, p.Dir)
	}
	release, err := changing(p)
	if err != nil {
		return nil, nil, err
	}
	if c, err = config.Load(p.Dir); err != nil {
		release()
		return nil, nil, err
	}
	return c, release, nil
}

// finishRemoval takes away a node that has been drained, its objects and its place in the configuration.
func (r *Running) finishRemoval(ctx context.Context, name string) error {
	if err := endNode(ctx, r.Config, r.Paths, name); err != nil {
		return fmt.Errorf("remove node %s: %w", name, err)
	}
	if err := purge(r.Paths.NodeDir(name), r.steps.w); err != nil {
		return fmt.Errorf("remove node %s: %w", name, err)
	}
	client, err := admin.Client(r.Paths)
	if err != nil {
		return err
	}
	if err := deleteNode(ctx, client, name); err != nil {
		return err
	}
	r.Config.Nodes = slices.DeleteFunc(r.Config.Nodes, func(s config.NodeSpec) bool { return s.Name == name })
	if err := r.Config.Save(r.Paths.Dir); err != nil {
		return err
	}
	if len(r.Config.Nodes) == 0 {
		if err := hostnet.RemoveNodeLink(r.Config, r.Paths); err != nil {
			return err
		}
		if err := teardown.RemoveIfEmpty(r.Paths.NodeDir("").Dir); err != nil {
			return fmt.Errorf("remove directory of nodes: %w", err)
		}
	}
	r.steps.done("node " + name + " removed")
	return nil
}

// deleteNode deletes a Node and the pods that were its own: their kubelet will not say that they ended.
func deleteNode(ctx context.Context, client kubernetes.Interface, name string) error {
	if err := client.CoreV1().Nodes().Delete(ctx, name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete node %s: %w", name, err)
	}
	pods, err := client.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("spec.nodeName", name).String()})
	if err != nil {
		return fmt.Errorf("list pods of node %s: %w", name, err)
	}
	for _, pod := range pods.Items {
		opts := metav1.NewDeleteOptions(0)
		opts.Preconditions = metav1.NewUIDPreconditions(string(pod.UID))
		if err := client.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, *opts); err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return fmt.Errorf("delete pod %s/%s of node %s: %w", pod.Namespace, pod.Name, name, err)
		}
	}
	return nil
}

// endNode ends a further node's process and containers, and takes away mounts, control groups, link
// and namespace. Its data stay. Idempotent.
func endNode(ctx context.Context, c *config.Config, p config.Paths, name string) error {
	own := p.NodeDir(name)
	if err := process.Stop(ctx, own.Lock(config.Node), 20*time.Second); err != nil {
		return err
	}
	n := c.FurtherNode(config.NodeSpec{Name: name})
	return errors.Join(node.PurgeContainers(ctx, n, own), teardown.Unmount(own), hostnet.RemoveNamespace(c, p, name), teardown.RemoveCgroups(n))
}

// endNodes ends all further nodes and takes their link away. Idempotent.
func endNodes(ctx context.Context, c *config.Config, p config.Paths) error {
	if len(c.NodeSubnets) == 0 {
		return nil
	}
	var errs []error
	for _, s := range c.Nodes {
		if err := endNode(ctx, c, p, s.Name); err != nil {
			errs = append(errs, fmt.Errorf("node %s: %w", s.Name, err))
		}
	}
	return errors.Join(append(errs, hostnet.RemoveNodeLink(c, p))...)
}
