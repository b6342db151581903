package cluster

import (
	"maps"
	"slices"

	"github.com/spf13/pflag"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/cluster/clusterfile"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
)

// Settings are the settings given to up, server or agent. BindSettings creates them.
type Settings = settings.Given

// Command selects the settings that a command accepts.
type Command = settings.Command

// The commands that accept settings.
const (
	UpCommand     = settings.Up
	ServerCommand = settings.Server
	AgentCommand  = settings.Agent
)

// BindSettings adds a command's settings to flags. After the flags are parsed, the returned
// function reads the settings from them and from the SKIFF_* environment variables.
func BindSettings(flags *pflag.FlagSet, c Command) func() (Settings, error) {
	return settings.Bind(flags, c)
}

// collectSettings merges the cluster file and the options' individual fields into Settings.
func (o *UpOptions) collectSettings() error {
	g := settings.Given{}
	if len(o.PlainHTTPRegistries) > 0 {
		settings.PlainHTTP.Give(g, slices.Concat(ptr.Deref(o.Registries, Registries{}).PlainHTTP, o.PlainHTTPRegistries))
	}
	if o.RuntimeEndpoint != "" {
		settings.RuntimeEndpoint.GiveText(g, o.RuntimeEndpoint)
	}
	if len(o.LoadBalancerPools) > 0 {
		settings.LoadBalancerPools.GiveText(g, o.LoadBalancerPools...)
	}
	if e := o.Etcd; e != nil {
		settings.EtcdServers.GiveText(g, e.Servers...)
		settings.EtcdPrefix.GiveText(g, e.KeyPrefix())
		settings.EtcdCA.GiveText(g, e.CAFile)
		settings.EtcdCert.GiveText(g, e.CertFile)
		settings.EtcdKey.GiveText(g, e.KeyFile)
	}
	g.GivePodNetwork(o.PodNetwork)
	settings.Without.GiveList(g, o.Without)
	settings.AuditPolicy.Give(g, o.Audit.PolicyFile)
	settings.AuditLog.Give(g, o.Audit.LogPath)
	settings.NodeName.Give(g, o.Reach.NodeName)
	settings.NodeIPs.Give(g, o.Reach.NodeIPs)
	settings.AdvertiseAddress.Give(g, o.Reach.Advertise)
	settings.Endpoint.Give(g, o.Reach.Endpoint)
	settings.TLSSANs.GiveList(g, o.Reach.TLSSANs)
	settings.SigningDuration.Give(g, o.Reach.SigningDuration)
	settings.APIPort.Give(g, o.Wanted.APIPort)
	settings.KubeletPort.Give(g, o.Wanted.KubeletPort)
	settings.PodCIDRs.Give(g, o.Wanted.PodCIDRs)
	settings.ServiceCIDRs.Give(g, o.Wanted.ServiceCIDRs)
	maps.Copy(g, o.Settings)
	file, err := o.File.Settings()
	if err != nil {
		return err
	}
	o.Settings, err = g.Over(file)
	o.Join = o.Join.With(o.Settings)
	return err
}

// AgentSettings merges an agent's settings with its cluster file, which may be nil. It rejects
// the fields that only a control plane acts on.
func AgentSettings(g Settings, f *clusterfile.File) (Settings, error) {
	if f == nil {
		return g, nil
	}
	serverOnly := []string{"name", "nodes[0].count", "nodes[1]", "ports", "manifests", "images"}
	for _, s := range settings.All() {
		if !s.AcceptedBy(settings.Agent) {
			serverOnly = append(serverOnly, s.Field, s.Field+"File")
		}
	}
	if i := slices.IndexFunc(serverOnly, f.Has); i >= 0 {
		return nil, f.Errorf(serverOnly[i], "does not apply to skiff agent; set it on the server")
	}
	file, err := f.Settings()
	if err != nil {
		return nil, err
	}
	return g.Over(file)
}
