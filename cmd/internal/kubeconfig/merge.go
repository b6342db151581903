// Package kubeconfig adds clusters to, and removes them from, the kubeconfig of the user who
// invoked skiff. Under sudo it accesses files only with that user's permissions.
package kubeconfig

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// entry is the current context of a cluster's admin kubeconfig.
type entry struct {
	name    string
	cluster *api.Cluster
	user    *api.AuthInfo
}

func parseEntry(text []byte) (entry, error) {
	c, err := clientcmd.Load(text)
	if err != nil {
		return entry{}, err
	}
	e := entry{c.CurrentContext, c.Clusters[c.CurrentContext], c.AuthInfos[c.CurrentContext]}
	if e.cluster == nil || e.user == nil || len(e.cluster.CertificateAuthorityData) == 0 {
		return entry{}, errors.New("the cluster's kubeconfig was modified; skiff up restores it")
	}
	return e, nil
}

// Merge adds a cluster's admin kubeconfig to the user's, and makes it the current context.
func (u User) Merge(admin []byte) (path, context string, err error) {
	e, err := parseEntry(admin)
	if err != nil {
		return "", "", err
	}
	path, err = u.edit(func(c *api.Config) { context = e.addTo(c) })
	return path, context, err
}

// Remove deletes what Merge added, if anything.
func (u User) Remove(admin []byte) error {
	e, err := parseEntry(admin)
	if err == nil {
		_, err = u.edit(e.removeFrom)
	}
	return err
}

// nameIn returns the name under which the entry was merged, or "". The CA identifies the
// cluster, since clusters on other hosts have the same name.
func (e entry) nameIn(c *api.Config) string {
	for _, name := range slices.Sorted(maps.Keys(c.Clusters)) {
		context, user := c.Contexts[name], c.AuthInfos[name]
		if suffix, ours := strings.CutPrefix(name, e.name); ours && strings.Trim(suffix, "-0123456789") == "" &&
			bytes.Equal(c.Clusters[name].CertificateAuthorityData, e.cluster.CertificateAuthorityData) &&
			(context == nil || context.Cluster == name && context.AuthInfo == name) &&
			(user == nil || len(user.ClientCertificateData) > 0) {
			return name
		}
	}
	return ""
}

func (e entry) addTo(c *api.Config) string {
	name := e.nameIn(c)
	if name == "" {
		name = e.name
		for i := 2; c.Clusters[name] != nil || c.AuthInfos[name] != nil || c.Contexts[name] != nil; i++ {
			name = fmt.Sprintf("%s-%d", e.name, i)
		}
		c.Clusters[name] = e.cluster
	}
	c.Clusters[name].Server, c.AuthInfos[name], c.CurrentContext = e.cluster.Server, e.user, name
	if c.Contexts[name] == nil { // an existing one keeps its namespace
		c.Contexts[name] = &api.Context{Cluster: name, AuthInfo: name}
	}
	return name
}

func (e entry) removeFrom(c *api.Config) {
	name := e.nameIn(c)
	if name == "" {
		return
	}
	delete(c.Contexts, name)
	if c.CurrentContext == name {
		c.CurrentContext = ""
	}
	for _, other := range c.Contexts {
		if other.Cluster == name || other.AuthInfo == name {
			return
		}
	}
	delete(c.Clusters, name)
	delete(c.AuthInfos, name)
}
