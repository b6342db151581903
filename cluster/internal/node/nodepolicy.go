package node

import (
	"context"
	"fmt"
	"log/slog"

	"k8s.io/client-go/kubernetes"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/network/bridge"
	"github.com/skiff-k8s/skiff/network/policy"
)

// policiesTable is the name of the nftables tables that enforce NetworkPolicies.
func policiesTable(n *config.NodeConfig) string { return n.Bridge + "-policies" }

// newPolicies composes what enforces NetworkPolicies; nil where others do.
func newPolicies(n *config.NodeConfig, client kubernetes.Interface, log *slog.Logger) (*policy.Enforcer, error) {
	if n.PodNetwork.NoPolicy {
		return nil, nil
	}
	return policy.New(policy.Config{NodeName: n.NodeName, Client: client, Table: policiesTable(n), PodCIDRs: n.PodCIDRs, Ports: bridge.PortPrefix(n.Bridge), Logger: log})
}

// policyMember runs e, or without one takes away what a run with one has left.
func policyMember(n *config.NodeConfig, e *policy.Enforcer) component.Member {
	m := component.Member{Name: "network policy", Component: e}
	if e == nil {
		m.Component = component.Func(func(ctx context.Context) error {
			if err := policy.Remove(policiesTable(n)); err != nil {
				return fmt.Errorf("take network policies out of force: %w", err)
			}
			<-ctx.Done()
			return nil
		})
	}
	return m
}
