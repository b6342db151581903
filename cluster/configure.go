package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/skiff-k8s/skiff/cluster/check"
	"github.com/skiff-k8s/skiff/cluster/clusterfile"
	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/controlplane"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
	"github.com/skiff-k8s/skiff/cluster/internal/join"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
)

// prepare checks the host and saves the requested configuration. It returns with the lock that
// excludes other changes. If anything is rejected, nothing is saved.
func prepare(p config.Paths, o UpOptions, s *steps) (_ *config.Config, release func(), err error) {
	running, err := anyRunning(p)
	if err != nil {
		return nil, nil, err
	}
	loaded, err := config.ReadIfExists(p.Config())
	if err != nil {
		return nil, nil, fmt.Errorf("read cluster configuration: %w", err)
	}
	c, fresh, err := config.LoadOrNew(o.Name, o.Dir)
	if err != nil {
		return nil, nil, err
	}
	if err := configure(c, o, fresh, running); err != nil {
		return nil, nil, o.Settings.Blame(err)
	}
	if !running {
		if err := check.Problems(check.Host(check.Config{DataDir: o.Dir, Ports: c.ListenPorts(), ExternalRuntime: externalRuntime(c)})); err != nil {
			return nil, nil, err
		}
		s.done("host checked")
	}
	if release, err = changing(p); err != nil {
		return nil, nil, err
	}
	if err := commit(c, p, o.File, loaded); err != nil {
		release()
		return nil, nil, err
	}
	s.done("certificates and kubeconfig")
	return c, release, nil
}

// commit writes the configuration and the files that follow from it. loaded is the content of
// cluster.json that c is based on.
func commit(c *config.Config, p config.Paths, f *clusterfile.File, loaded []byte) error {
	if now, err := config.ReadIfExists(p.Config()); err != nil {
		return err
	} else if !bytes.Equal(now, loaded) {
		return fmt.Errorf("another skiff command has just changed the cluster in %s; try again", p.Dir)
	}
	if err := c.Save(p.Dir); err != nil {
		return err
	}
	if err := noteElsewhere(c, p.Dir); err != nil {
		return err
	}
	if err := copyManifests(f, p); err != nil {
		return err
	}
	_, err := admin.EnsureCredentials(p.Dir, c)
	return err
}

// configure changes c as the options ask. It inspects the host but writes nothing.
func configure(c *config.Config, o UpOptions, fresh, running bool) error {
	before, g, p := *c, o.Settings, config.Paths{Dir: o.Dir}
	state := settings.New
	if !fresh {
		var err error
		if state, err = join.StateOf(c.Node(), running); err != nil {
			return err
		}
	}
	if o.Registries != nil {
		c.Registries = o.Registries
	}
	if err := g.Apply(c, state); err != nil {
		return err
	}
	if err := checkWithout(c, &before, state); err != nil {
		return err
	}
	taken, err := settle(c, o, fresh, running)
	if err != nil {
		return err
	}
	if err := configureAddresses(c, &before, settings.NodeIPs.In(g), running); err != nil {
		return err
	}
	if err := checkControlPlane(c, &before, p); err != nil {
		return err
	}
	if c.RuntimeEndpoint != "" && slices.ContainsFunc(registrySettings, func(s *settings.Setting) bool { return len(g[s].Text) > 0 }) {
		fmt.Fprintln(o.Progress, "  warning: registry settings apply only to the built-in runtime; configure the runtime at", c.RuntimeEndpoint, "separately")
	}
	if err := o.Args.check(c, g, o.Progress); err != nil {
		return err
	}
	if err := checkFile(c, o.File, fresh, running); err != nil {
		return err
	}
	if err := takeFile(c, o.File, fresh); err != nil {
		return err
	}
	return settleNodes(c, p, o.Nodes, taken)
}

var registrySettings = []*settings.Setting{
	settings.PlainHTTP.Setting, settings.Mirrors.Setting, settings.RegistryAuth.Setting, settings.RegistryCA.Setting,
	settings.RegistryHostCAs.Setting, settings.RegistrySkipVerify.Setting,
}

// checkWithout rejects disabling a component whose containers or rules would be left unmanaged.
func checkWithout(c, before *config.Config, state settings.State) error {
	for _, name := range []string{config.APIServer, config.Kubelet, config.Proxy} {
		if state == settings.InUse && c.Lacks(name) && !before.Lacks(name) {
			return fmt.Errorf("--without: %s cannot be disabled while pods may be running; run skiff down first", name)
		}
	}
	return config.CheckWithout(c.Without)
}

// configureAddresses uses the given node addresses, or replaces those that the host has lost.
func configureAddresses(c, before *config.Config, given []netip.Addr, running bool) error {
	if len(given) == 0 {
		return c.FollowAddress()
	}
	if err := join.FollowAddresses(c.Node(), given); err != nil {
		return err
	}
	if err := hostnet.SetNodeIPs(c, given); err != nil {
		return err
	}
	if running && before.SeveralMembers() && c.NodeIPs[0] != before.NodeIPs[0] {
		return fmt.Errorf("--node-ip: other etcd members reach this control plane at %s; stop it before changing its address", before.NodeIPs[0])
	}
	return nil
}

// checkControlPlane validates the control plane settings that depend on one another.
func checkControlPlane(c, before *config.Config, p config.Paths) (err error) {
	if given := c.ControlPlaneEndpoint; given != before.ControlPlaneEndpoint {
		if c.ControlPlaneEndpoint, err = config.ParseEndpoint(given, c.APIPort); err != nil {
			return err
		}
		if c.Joined != nil && c.ControlPlaneEndpoint != before.ControlPlaneEndpoint {
			return fmt.Errorf("--control-plane-endpoint=%s: the cluster has %s; remove the setting", given, before.ControlPlaneEndpoint)
		}
	}
	if settings.LoadBalancerPools.Changed(before, c) {
		if i, err := controlplane.CheckPools(c, c.LoadBalancerPools); err != nil {
			return fmt.Errorf("--load-balancer-pool=%s: %w", c.LoadBalancerPools[i], err)
		}
	}
	if c.Audit != (config.AuditConfig{}) {
		if err := controlplane.CheckAudit(&c.Audit); err != nil {
			return err
		}
	}
	if c.Etcd == nil {
		return nil
	}
	if len(c.Etcd.Servers) == 0 {
		return errors.New("--etcd-servers is required with --etcd-cafile, --etcd-certfile, --etcd-keyfile and --etcd-prefix")
	}
	if settings.EtcdQuota.Changed(&config.Config{}, c) {
		return errors.New("--etcd-quota: applies only to the embedded etcd; set the quota on the external one")
	}
	_, err = controlplane.KeepIn(new(*before), c.Etcd, p.Etcd())
	return err
}
