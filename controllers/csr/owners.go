package csr

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/clientcmd"
)

// watchOwners keeps the approver from deciding before the caches that owners reads are filled.
func (a *ServingApprover) watchOwners() {
	f := a.cfg.Informers
	a.loop.Needs(f.Core().V1().Services().Informer().HasSynced)
	a.loop.Needs(f.Core().V1().ConfigMaps().Informer().HasSynced)
	a.loop.Needs(f.Discovery().V1().EndpointSlices().Informer().HasSynced)
	a.loop.Needs(f.Networking().V1().ServiceCIDRs().Informer().HasSynced)
}

// owners combines the configured identity of the API server with what the cluster publishes.
func (a *ServingApprover) owners() (owners, error) {
	f := a.cfg.Informers
	nodes, nodesErr := a.nodes.List(labels.Everything())
	cidrs, cidrsErr := f.Networking().V1().ServiceCIDRs().Lister().List(labels.Everything())
	endpoints, endpointsErr := f.Discovery().V1().EndpointSlices().Lister().EndpointSlices(metav1.NamespaceDefault).
		List(labels.SelectorFromSet(labels.Set{discoveryv1.LabelServiceName: "kubernetes"}))
	hosts, hostsErr := a.publishedHosts()
	if err := errors.Join(nodesErr, cidrsErr, endpointsErr, hostsErr); err != nil {
		return owners{}, fmt.Errorf("finding reserved names: %w", err)
	}
	o := owners{api: *a.api, nodes: nodes}
	for _, host := range hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			o.api.IPs = append(slices.Clip(o.api.IPs), ip.Unmap())
		} else {
			o.api.Names = append(slices.Clip(o.api.Names), host)
		}
	}
	for _, c := range cidrs {
		for _, text := range c.Spec.CIDRs {
			if p, err := netip.ParsePrefix(text); err == nil {
				o.serviceCIDRs = append(o.serviceCIDRs, p)
			}
		}
	}
	for _, slice := range endpoints {
		for _, e := range slice.Endpoints {
			for _, text := range e.Addresses {
				if ip, err := netip.ParseAddr(text); err == nil {
					o.endpoints = append(o.endpoints, ip)
				}
			}
		}
	}
	return o, nil
}

// publishedHosts are where pods and joining nodes are told to find the API server.
func (a *ServingApprover) publishedHosts() ([]string, error) {
	core := a.cfg.Informers.Core().V1()
	var hosts []string
	if svc, err := core.Services().Lister().Services(metav1.NamespaceDefault).Get("kubernetes"); err == nil {
		hosts = append(append(hosts, svc.Spec.ClusterIP), svc.Spec.ClusterIPs...)
	}
	info, err := core.ConfigMaps().Lister().ConfigMaps(metav1.NamespacePublic).Get("cluster-info")
	if err != nil { // a lister's only error is "not found"
		return hosts, nil
	}
	config, err := clientcmd.Load([]byte(info.Data["kubeconfig"]))
	if err != nil {
		return nil, fmt.Errorf("reading ConfigMap kube-public/cluster-info: %w", err)
	}
	for _, c := range config.Clusters {
		if u, err := url.Parse(c.Server); err == nil {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts, nil
}
