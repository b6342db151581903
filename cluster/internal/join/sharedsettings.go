package join

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/serving"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/host/netlink"
)

// Cluster-wide settings are published beside kubeadm's, where nodes and join tokens can read them.
const (
	settingsConfigMap = "kubeadm-config"
	settingsKey       = "SkiffSettings"
)

// refreshTimeout limits how long an unreachable API server delays the start of an agent.
const refreshTimeout = 3 * time.Second

func readShared(ctx context.Context, client kubernetes.Interface) (*corev1.ConfigMap, settings.Shared, error) {
	var shared settings.Shared
	cm, err := client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, settingsConfigMap, metav1.GetOptions{})
	if err != nil {
		return nil, shared, fmt.Errorf("read the cluster's settings: %w", err)
	}
	if text := cm.Data[settingsKey]; text != "" { // other distributions and older releases have none
		if err := json.Unmarshal([]byte(text), &shared); err != nil {
			return cm, settings.Shared{}, fmt.Errorf("key %s of ConfigMap kube-system/%s is damaged (%w); restart skiff server to rewrite it", settingsKey, settingsConfigMap, err)
		}
	}
	return cm, shared, nil
}

// PublishSettings makes the cluster-wide settings of c available to agents. It returns the flags
// whose published value changed.
func PublishSettings(ctx context.Context, client kubernetes.Interface, c *config.Config, p config.Paths) (changed []string, err error) {
	own, err := settings.Share(c, settings.Cluster)
	if err != nil {
		return nil, err
	}
	err = retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		cm, shared, err := readShared(ctx, client)
		if cm == nil { // a damaged value is replaced
			return err
		}
		changed = shared.Update(own, c.Synced)
		text, err := json.Marshal(shared)
		if err != nil || string(text) == cm.Data[settingsKey] {
			return err
		}
		if cm.Data == nil {
			cm.Data = map[string]string{}
		}
		cm.Data[settingsKey] = string(text)
		_, err = client.CoreV1().ConfigMaps(cm.Namespace).Update(ctx, cm, metav1.UpdateOptions{})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("publish the cluster-wide settings: %w", err)
	}
	for flag, text := range own.Values {
		if !slices.Equal(text, c.Synced[flag]) {
			c.Synced = own.Values
			return changed, c.Save(p.Dir)
		}
	}
	return changed, nil
}

// collectSettings merges the options' individual fields into Settings, and reads the settings
// that say how to join back into their fields.
func (o *JoinOptions) collectSettings() {
	g := settings.Given{}
	settings.NodeName.Give(g, o.NodeName)
	settings.NodeIPs.Give(g, o.NodeIPs)
	settings.NodeLabels.Give(g, o.Labels)
	settings.NodeTaints.Give(g, o.Taints)
	settings.CgroupRoot.Give(g, o.CgroupRoot)
	settings.RuntimeEndpoint.Give(g, o.RuntimeEndpoint)
	settings.PlainHTTP.GiveList(g, o.PlainHTTPRegistries)
	g.GivePodNetwork(o.PodNetwork)
	maps.Copy(g, o.Settings)
	j := ControlPlaneJoin{Server: o.Server, Token: o.Token, CAHash: o.CAHash, SkipCA: o.SkipCA}.With(g)
	o.Settings, o.NodeIPs, o.Server, o.Token, o.CAHash, o.SkipCA = g, settings.NodeIPs.In(g), j.Server, j.Token, j.CAHash, j.SkipCA
}

// With fills the empty fields of j from settings.
func (j ControlPlaneJoin) With(g settings.Given) ControlPlaneJoin {
	return ControlPlaneJoin{
		Server: cmp.Or(j.Server, settings.JoinServer.In(g)), Token: cmp.Or(j.Token, settings.Token.In(g)),
		CAHash: cmp.Or(j.CAHash, settings.CAHash.In(g)), SkipCA: j.SkipCA || settings.SkipCA.In(g),
		CertificateKey: cmp.Or(j.CertificateKey, settings.CertificateKey.In(g)),
	}
}

func (o *JoinOptions) applySettings(n *config.NodeConfig, state settings.State) error {
	return n.Update(func(c *config.Config) error { return o.Settings.Apply(c, state) })
}

func (o *JoinOptions) inherit(n *config.NodeConfig, shared settings.Shared) error {
	return n.Update(func(c *config.Config) error {
		return shared.Inherit(c, config.Paths{Dir: o.Dir}, settings.Cluster, o.Settings)
	})
}

// refreshSettings updates a node that has already joined. It must be able to start while the
// API server is down, and then keeps its saved settings.
func (o *JoinOptions) refreshSettings(ctx context.Context, n *config.NodeConfig) error {
	creds, err := admin.JoinedCredentials(config.Paths{Dir: o.Dir})
	if err != nil {
		return err
	}
	defer creds.Conns.CloseAll()
	client, err := serving.NewClient(n.Server, rest.TLSClientConfig{CAData: creds.CA, CertFile: creds.ClientCert, KeyFile: creds.ClientKey}, creds.Conns.DialContext)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	_, shared, err := readShared(ctx, client)
	if err != nil {
		fmt.Fprintf(cmp.Or(o.Progress, io.Discard), "warning: starting with the saved settings: %v\n", err)
		return nil
	}
	return o.inherit(n, shared)
}

// StateOf returns the state of an existing node. Pods outlive its process until skiff down
// removes them together with the bridge.
func StateOf(n *config.NodeConfig, running bool) (settings.State, error) {
	bridged, err := netlink.HasLink(n.Bridge)
	if running || bridged {
		return settings.InUse, err
	}
	return settings.Down, err
}
