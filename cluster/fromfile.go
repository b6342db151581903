package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/skiff-k8s/skiff/cluster/clusterfile"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/manifests"
	"github.com/skiff-k8s/skiff/containers"
)

// checkFile refuses what a cluster cannot change any more, and what cannot be on this host. It
// changes nothing; running says whether the cluster's own processes may have its ports.
func checkFile(c *config.Config, f *clusterfile.File, fresh, running bool) error {
	if f == nil {
		return nil
	}
	if !fresh && len(f.Nodes) > 0 {
		if err := sameAsRegistered(f, "nodes[0]", config.NodeSpec{Name: c.NodeName, Labels: c.Labels, Taints: c.Taints}, f.Nodes[0]); err != nil {
			return err
		}
	}
	nodes, _, err := nodesOf(c, f, fresh)
	if err != nil {
		return err
	}
	for i, m := range f.Ports {
		path := fmt.Sprintf("ports[%d]", i)
		if m.Node != "" && m.Node != c.NodeName && !slices.ContainsFunc(nodes, func(s config.NodeSpec) bool { return s.Name == m.Node }) {
			return f.Errorf(path+".node", "there is no node %s on this host; give it a name in nodes", m.Node)
		}
		for _, own := range c.ListenPorts() {
			if m.Protocol == string(corev1.ProtocolTCP) && m.HostPort == own {
				return f.Errorf(path+".hostPort", "%d is used by the cluster itself", m.HostPort)
			}
		}
		if running && slices.ContainsFunc(c.Ports, func(o config.PortMapping) bool { return o.HostPort == m.HostPort && o.Protocol == m.Protocol }) {
			continue // it is this cluster that listens there
		}
		if err := config.PortMapping(m).To(netip.IPv6Unspecified()).Free(); err != nil {
			return f.Errorf(path+".hostPort", "%s (find the listener with: ss -lnp 'sport = :%d')", err, m.HostPort)
		}
	}
	for i, path := range f.Images {
		if _, err := os.Stat(f.Path(path)); err != nil {
			return f.Errorf(fmt.Sprintf("images[%d]", i), "%s", unwrapPath(err, f.Path(path)))
		}
	}
	_, err = manifestsOf(f)
	return err
}

// unwrapPath names the path once.
func unwrapPath(err error, path string) error {
	var p interface{ Unwrap() error }
	if errors.As(err, &p) {
		return fmt.Errorf("%s: %w", path, p.Unwrap())
	}
	return err
}

// sameAsRegistered refuses labels and taints that a node was not registered with.
func sameAsRegistered(f *clusterfile.File, path string, have config.NodeSpec, want clusterfile.Node) error {
	if f.Has(path+".labels") && !maps.Equal(have.Labels, want.Labels) {
		return f.Errorf(path+".labels", "node %s was registered with other values; change them with kubectl label node %s", have.Name, have.Name)
	}
	if f.Has(path+".taints") && !slices.Equal(have.Taints, taintsOf(want.Taints)) {
		return f.Errorf(path+".taints", "node %s was registered with other values; change them with kubectl taint node %s", have.Name, have.Name)
	}
	return nil
}

func taintsOf(in []clusterfile.Taint) []corev1.Taint {
	var out []corev1.Taint
	for _, t := range in {
		out = append(out, corev1.Taint{Key: t.Key, Value: t.Value, Effect: corev1.TaintEffect(t.Effect)})
	}
	return out
}

// nodesOf are the further nodes that a file wants, and those there are that it does not. A file
// without nodes wants what there is. Nodes without a name are any that are alike.
func nodesOf(c *config.Config, f *clusterfile.File, fresh bool) (want []config.NodeSpec, surplus []string, err error) {
	if f.Nodes == nil {
		return c.Nodes, nil, nil
	}
	left := c.Staying()
	take := func(match func(config.NodeSpec) bool) *config.NodeSpec {
		i := slices.IndexFunc(left, match)
		if i < 0 {
			return nil
		}
		s := left[i]
		left = slices.Delete(left, i, i+1)
		return &s
	}
	type place struct {
		path string
		node clusterfile.Node
	}
	var named, others []place
	for i, n := range f.Nodes {
		p := place{fmt.Sprintf("nodes[%d]", i), n}
		count := 1
		if n.Count != nil {
			count = *n.Count
		}
		if i == 0 {
			count--
		}
		switch {
		case n.Name != "" && i > 0:
			named = append(named, p)
		default:
			for range count {
				others = append(others, p)
			}
		}
	}
	for _, p := range named {
		if p.node.Name == c.NodeName && !fresh {
			return nil, nil, f.Errorf(p.path+".name", "%s is the first node", c.NodeName)
		}
		spec := config.NodeSpec{Name: p.node.Name, Labels: p.node.Labels, Taints: taintsOf(p.node.Taints)}
		if s := take(func(s config.NodeSpec) bool { return s.Name == p.node.Name }); s != nil {
			if err := sameAsRegistered(f, p.path, *s, p.node); err != nil {
				return nil, nil, err
			}
			spec = *s
		}
		want = append(want, spec)
	}
	for _, p := range others {
		spec := config.NodeSpec{Labels: p.node.Labels, Taints: taintsOf(p.node.Taints)}
		if s := take(func(s config.NodeSpec) bool {
			return maps.Equal(s.Labels, spec.Labels) && slices.Equal(s.Taints, spec.Taints)
		}); s != nil {
			spec = *s
		}
		want = append(want, spec)
	}
	for _, s := range left {
		surplus = append(surplus, s.Name)
	}
	return want, surplus, nil
}

// takeFile makes it the cluster's. Nodes that it does not want stay until they are drained.
func takeFile(c *config.Config, f *clusterfile.File, fresh bool) error {
	if f == nil {
		return nil
	}
	want, _, err := nodesOf(c, f, fresh)
	if err != nil {
		return err
	}
	if f.Nodes != nil {
		for _, s := range c.Nodes { // those that leave, or will
			if !slices.ContainsFunc(want, func(w config.NodeSpec) bool { return w.Name == s.Name }) {
				want = append(want, s)
			}
		}
		c.Nodes = nil
		for _, s := range want {
			if s.Name != "" {
				c.Nodes = append(c.Nodes, s)
			}
		}
		for _, s := range want {
			if s.Name == "" {
				s.Name = freeNodeName(c)
				c.Nodes = append(c.Nodes, s)
			}
		}
	}
	if f.Has("ports") {
		c.Ports = nil
		for _, m := range f.Ports {
			c.Ports = append(c.Ports, config.PortMapping(m))
		}
	}
	return nil
}

// manifestsOf reads the files that a cluster file names, by where they are put.
func manifestsOf(f *clusterfile.File) (map[string][]byte, error) {
	out := map[string][]byte{}
	for i, name := range f.Manifests {
		path, at := f.Path(name), fmt.Sprintf("manifests[%d]", i)
		info, err := os.Stat(path)
		if err != nil {
			return nil, f.Errorf(at, "%s", unwrapPath(err, path))
		}
		files := []string{""}
		if info.IsDir() {
			if files, err = manifests.Find(path); err != nil {
				return nil, f.Errorf(at, "%s", err)
			}
			if len(files) == 0 {
				return nil, f.Errorf(at, "%s contains no .yaml, .yml or .json file", path)
			}
		} else if !manifests.IsManifest(path) {
			return nil, f.Errorf(at, "%s: want a .yaml, .yml or .json file, or a directory", path)
		}
		for _, file := range files {
			text, err := os.ReadFile(filepath.Join(path, file))
			if err == nil {
				_, err = manifests.Parse(filepath.Join(path, file), text)
			}
			if err != nil {
				return nil, f.Errorf(at, "%s", err)
			}
			out[filepath.Join(fmt.Sprintf("%02d-%s", i, filepath.Base(path)), file)] = text
		}
	}
	return out, nil
}

// copyManifests makes the directory hold what the file names, and nothing else. A file that
// says nothing of manifests leaves them.
func copyManifests(f *clusterfile.File, p config.Paths) error {
	if f == nil || !f.Has("manifests") {
		return nil
	}
	want, err := manifestsOf(f)
	if err != nil {
		return err
	}
	dir := p.FileManifests()
	have, err := manifests.Find(dir)
	if err != nil {
		return err
	}
	for name, text := range want {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return fmt.Errorf("copy manifests: %w", err)
		}
		if err := config.WriteIfChanged(path, text, 0o600); err != nil {
			return err
		}
	}
	for _, name := range have {
		if _, ok := want[name]; !ok {
			if err := os.Remove(filepath.Join(dir, name)); err != nil {
				return fmt.Errorf("copy manifests: %w", err)
			}
		}
	}
	return nil
}

// Surplus are the further nodes that a running cluster has and a file does not want.
func Surplus(f *clusterfile.File, dir string) ([]string, error) {
	c, err := config.Load(dir)
	if err != nil {
		return nil, err
	}
	_, surplus, err := nodesOf(c, f, false)
	return surplus, err
}

// drainTimeout limits the drain of a node that was removed from the cluster file.
const drainTimeout = 5 * time.Minute

// FollowFile applies the parts of the cluster file that need a running cluster: it removes the
// nodes that the file no longer lists, and loads its images.
func (r *Running) FollowFile(ctx context.Context) error {
	f, dir, out := r.opts.File, r.Paths.Dir, r.opts.Progress
	if f == nil {
		return nil
	}
	surplus, err := Surplus(f, dir)
	if err != nil {
		return err
	}
	sockets := r.Config.RuntimeSockets(r.Paths)
	for _, name := range surplus {
		if err := RemoveNode(ctx, RemoveNodeOptions{Dir: dir, Name: name, Timeout: drainTimeout, Progress: out}); err != nil {
			return f.Errorf("nodes", "remove node %s, which is no longer listed: %s", name, err)
		}
		delete(sockets, name)
	}
	for i, path := range f.Images {
		for name, socket := range sockets {
			if err := loadImages(ctx, socket, f.Path(path)); err != nil {
				return f.Errorf(fmt.Sprintf("images[%d]", i), "node %s: %s", name, err)
			}
		}
		fmt.Fprintf(out, "  loaded images from %s\n", path)
	}
	return nil
}

func loadImages(ctx context.Context, socket, path string) error {
	c, err := containers.Dial(socket)
	if err != nil {
		return err
	}
	_, err = c.LoadImages(ctx, path, nil)
	return errors.Join(err, c.Close())
}
