package garbagecollector

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/metadata"
	"k8s.io/utils/ptr"
)

func (c *Controller) client(res resource, namespace string) metadata.ResourceInterface {
	if res.namespaced {
		return c.cfg.Metadata.Resource(res.gvr).Namespace(namespace)
	}
	return c.cfg.Metadata.Resource(res.gvr)
}

// get reads an object's metadata from the API server; nil when it is gone or another
// has its name now.
func (c *Controller) get(ctx context.Context, n *node) (*metav1.PartialObjectMetadata, error) {
	live, err := c.client(n.res, n.namespace).Get(ctx, n.name, metav1.GetOptions{})
	switch {
	case objectNotFound(err, n.name):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("reading %s %s/%s: %w", n.res.gvr.Resource, n.namespace, n.name, err)
	case live.UID != n.uid:
		return nil, nil
	}
	return live, nil
}

// withLive adds to the known dependents of an owner those of the same kinds and namespaces that
// the API server has besides.
func (c *Controller) withLive(ctx context.Context, known []node, owner types.UID) ([]node, error) {
	type place struct {
		res       resource
		namespace string
	}
	places, uids := map[place]bool{}, map[types.UID]bool{}
	for i := range known {
		places[place{known[i].res, known[i].namespace}] = true
		uids[known[i].uid] = true
	}
	for p := range places {
		list, err := c.client(p.res, p.namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, fmt.Errorf("listing %s of namespace %q: %w", p.res.gvr.Resource, p.namespace, err)
		}
		for i := range list.Items {
			o := &list.Items[i]
			if !uids[o.UID] && ownerRef(o.OwnerReferences, owner) != nil {
				known = append(known, node{uid: o.UID, res: p.res, namespace: o.Namespace, name: o.Name})
			}
		}
	}
	return known, nil
}

// objectNotFound distinguishes a missing object from a resource that is not being served. Both
// give a 404, but the objects of such a resource still exist.
func objectNotFound(err error, name string) bool {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	return ok && apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err) &&
		status.ErrStatus.Details != nil && status.ErrStatus.Details.Name == name
}

// lookUpOwner asks the API server about an owner by the name that a dependent gives it.
func (c *Controller) lookUpOwner(ctx context.Context, n *node, r *metav1.OwnerReference) (standing, error) {
	gvk := schema.FromAPIVersionAndKind(r.APIVersion, r.Kind)
	res, ok := c.watch.resourceOf(gvk)
	if !ok {
		// Its kind is not served, or not yet known here: nothing can be said about it.
		c.watch.look()
		return unknown, fmt.Errorf("owner %s %s of kind %s: the kind is not served", r.Name, r.UID, gvk)
	}
	if res.namespaced && n.namespace == "" {
		return unresolvable, nil
	}
	live, err := c.client(res, n.namespace).Get(ctx, r.Name, metav1.GetOptions{})
	switch {
	case objectNotFound(err, r.Name), err == nil && live.UID != r.UID:
		return dangling, nil
	case err != nil:
		return unknown, fmt.Errorf("reading owner %s %s/%s: %w", res.gvr.Resource, n.namespace, r.Name, err)
	}
	return solid, nil
}

func (c *Controller) delete(ctx context.Context, n *node, live *metav1.PartialObjectMetadata, policy metav1.DeletionPropagation) error {
	err := c.client(n.res, n.namespace).Delete(ctx, n.name, metav1.DeleteOptions{
		PropagationPolicy: &policy,
		// The revision too: if an owner was added meanwhile, look again.
		Preconditions: &metav1.Preconditions{UID: ptr.To(n.uid), ResourceVersion: ptr.To(live.ResourceVersion)},
	})
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("deleting %s %s/%s: %w", n.res.gvr.Resource, n.namespace, n.name, err)
}

// patchMeta sends a merge patch of metadata, which all kinds take, for the very revision
// it was made from: lists are replaced whole.
func (c *Controller) patchMeta(ctx context.Context, res resource, live *metav1.PartialObjectMetadata, change func(map[string]any)) error {
	meta := map[string]any{"uid": live.UID, "resourceVersion": live.ResourceVersion}
	change(meta)
	body, err := json.Marshal(map[string]any{"metadata": meta})
	if err != nil {
		return fmt.Errorf("encoding patch: %w", err)
	}
	_, err = c.client(res, live.Namespace).Patch(ctx, live.Name, types.MergePatchType, body, metav1.PatchOptions{})
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("patching %s %s/%s: %w", res.gvr.Resource, live.Namespace, live.Name, err)
}
