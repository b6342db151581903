package join

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"

	"github.com/skiff-k8s/skiff/cluster/addons"
	"github.com/skiff-k8s/skiff/cluster/certs"
	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
)

// ControlPlaneJoin says which cluster a machine becomes a further control plane of.
type ControlPlaneJoin struct {
	// Server, Token, CAHash and SkipCA as in JoinOptions.
	Server, Token, CAHash string
	SkipCA                bool
	// CertificateKey decrypts the cluster's keys.
	CertificateKey string
}

// Given says whether any of it is.
func (j ControlPlaneJoin) Given() bool { return j != ControlPlaneJoin{} }

// joinSettings are what control planes of a cluster have the same and kubeadm's objects do not say.
type joinSettings struct {
	EtcdMembers     []string             `json:"etcdMembers,omitempty"`
	Etcd            *config.ExternalEtcd `json:"etcd,omitempty"`
	SigningDuration metav1.Duration      `json:"signingDuration,omitzero"`
	APIPort         uint16               `json:"apiPort"`
	KubeletPort     uint16               `json:"kubeletPort"`
	Shared          settings.Shared      `json:"shared,omitzero"`
}

// UploadCerts puts what a further control plane needs into the cluster, and returns the key to it.
func UploadCerts(ctx context.Context, c *config.Config, p config.Paths, client kubernetes.Interface) (key string, err error) {
	if c.ControlPlaneEndpoint == "" {
		return "", errors.New("this cluster has one control plane: start it with skiff server --control-plane-endpoint HOST:PORT (a load balancer for the API servers) before others join")
	}
	set := joinSettings{Etcd: c.Etcd, SigningDuration: c.SigningDuration, APIPort: c.APIPort, KubeletPort: c.KubeletPort}
	if set.Shared, err = settings.Share(c, settings.ControlPlanes); err != nil {
		return "", err
	}
	if c.Etcd == nil {
		admin, err := admin.EtcdAdmin(c, p)
		if err != nil {
			return "", err
		}
		defer admin.Close()
		members, err := admin.Members(ctx)
		if err != nil {
			return "", err
		}
		for _, m := range members {
			set.EtcdMembers = append(set.EtcdMembers, m.ClientURLs...)
		}
	}
	b := certs.Bundle{}
	if b.Files, err = certs.Read(p.PKI(), c.Etcd == nil); err != nil {
		return "", err
	}
	if b.Settings, err = json.Marshal(set); err != nil {
		return "", fmt.Errorf("encode settings: %w", err)
	}
	key = certs.NewKey()
	return key, certs.Upload(ctx, client, key, b, addons.BootstrapGroup, time.Now())
}

// JoinControlPlaneCommand is what a machine is to run that becomes a further control plane.
func JoinControlPlaneCommand(c *config.Config, t admin.Token, key string) string {
	return fmt.Sprintf("skiff server --server %s --token %s --certificate-key %s", c.PublicServer(), t, key)
}

// ReadJoin takes the cluster's settings from where kubeadm and skiff keep them.
func ReadJoin(ctx context.Context, c *config.Config, client kubernetes.Interface, ca, encoded []byte) (settings.Shared, error) {
	cm, err := client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "kubeadm-config", metav1.GetOptions{})
	if err != nil {
		return settings.Shared{}, fmt.Errorf("read the cluster's settings (ConfigMap kube-system/kubeadm-config): %w", err)
	}
	var said struct{ ControlPlaneEndpoint string }
	if err := yaml.Unmarshal([]byte(cm.Data["ClusterConfiguration"]), &said); err != nil {
		return settings.Shared{}, fmt.Errorf("read the cluster's settings: ConfigMap kube-system/kubeadm-config: %w", err)
	}
	if said.ControlPlaneEndpoint == "" {
		return settings.Shared{}, errors.New("the cluster has no control-plane endpoint, so other control planes cannot join: start it with skiff server --control-plane-endpoint")
	}
	var n config.NodeConfig
	if err := readSettings(ctx, &n, client, ca); err != nil {
		return settings.Shared{}, err
	}
	var set joinSettings
	if len(encoded) > 0 {
		if err := json.Unmarshal(encoded, &set); err != nil {
			return settings.Shared{}, fmt.Errorf("read the cluster's settings from secret %s: %w", certs.SecretName, err)
		}
	}
	if set.APIPort == 0 {
		return settings.Shared{}, fmt.Errorf("secret kube-system/%s was not created by skiff; recreate it on a control plane: skiff token create --control-plane", certs.SecretName)
	}
	c.ControlPlaneEndpoint = said.ControlPlaneEndpoint
	c.PodCIDRs, c.ServiceCIDRs, c.Domain = n.PodCIDRs, n.ServiceCIDRs, n.Domain
	c.APIPort, c.KubeletPort, c.SigningDuration, c.Etcd = set.APIPort, set.KubeletPort, set.SigningDuration, set.Etcd
	c.Joined = &config.JoinedFrom{EtcdMembers: set.EtcdMembers}
	return set.Shared, nil
}
