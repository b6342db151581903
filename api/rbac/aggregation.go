package rbac

import (
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// Aggregate gathers the rules for a role with an aggregation rule from all ClusterRoles, in
// order of their names, each rule once. What it returns shares memory with them.
func Aggregate(role *rbacv1.ClusterRole, all []*rbacv1.ClusterRole) ([]rbacv1.PolicyRule, error) {
	sorted := slices.SortedFunc(slices.Values(all), func(a, b *rbacv1.ClusterRole) int { return strings.Compare(a.Name, b.Name) })
	rules := []rbacv1.PolicyRule{}
	seenRoles, seenRules := map[string]bool{role.Name: true}, map[string]bool{}
	for i := range role.AggregationRule.ClusterRoleSelectors {
		selector, err := metav1.LabelSelectorAsSelector(&role.AggregationRule.ClusterRoleSelectors[i])
		if err != nil {
			return nil, fmt.Errorf("aggregationRule.clusterRoleSelectors[%d]: %w", i, err)
		}
		for _, r := range sorted {
			if seenRoles[r.Name] || !selector.Matches(labels.Set(r.Labels)) {
				continue
			}
			seenRoles[r.Name] = true
			for _, rule := range r.Rules {
				key, err := rule.Marshal()
				if err != nil {
					return nil, fmt.Errorf("encode a rule of ClusterRole %s: %w", r.Name, err)
				}
				if !seenRules[string(key)] {
					seenRules[string(key)] = true
					rules = append(rules, rule)
				}
			}
		}
	}
	return rules, nil
}
