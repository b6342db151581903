package node

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/record"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/component"
	"github.com/skiff-k8s/skiff/network/bridge"
	"github.com/skiff-k8s/skiff/network/policy"
)

// policiesTable is the name of the nftables tables that enforce NetworkPolicies.
func policiesTable(n *config.NodeConfig) string { return n.Bridge + "-policies" }

// newPolicies composes what enforces NetworkPolicies; nil where others do.
func newPolicies(n *config.NodeConfig, p config.Paths, client kubernetes.Interface, attached func(sandbox string) bool, events record.EventRecorder, log *slog.Logger) (*policy.Enforcer, error) {
	if n.PodNetwork.NoPolicy {
		return nil, nil
	}
	e, err := policy.New(policy.Config{NodeName: n.NodeName, Client: client, Table: policiesTable(n), PodCIDRs: n.PodCIDRs, Ports: bridge.PortPrefix(n.Bridge), Recorder: events, Logger: log})
	if err != nil {
		return nil, err
	}
	return e, e.Resume(filepath.Join(p.Network(), "policy-sandboxes"), attached)
}

// policyMember runs e, or without one takes away what a run with one has left.
func policyMember(n *config.NodeConfig, e *policy.Enforcer) component.Member {
	m := component.Member{Name: "network policy", Component: e}
	if e == nil {
		m.Component = component.Func(func(ctx context.Context) error {
			if err := policy.Remove(policiesTable(n)); err != nil {
				return fmt.Errorf("remove NetworkPolicy rules: %w", err)
			}
			<-ctx.Done()
			return nil
		})
	}
	return m
}
