package nodelifecycle

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	cloudprovider "k8s.io/cloud-provider"

	"github.com/skiff-k8s/skiff/cloud/metrics"
)

// providerCall is a finished call to the cloud provider.
type providerCall struct {
	operation string
	err       error
	// missing is set when the provider answered that there is no such instance.
	missing bool
}

// resultLabels are the values of the result label in metrics.ProviderCalls, other than "error".
var resultLabels = map[string]error{
	"canceled":           context.Canceled,
	"instance_not_found": cloudprovider.InstanceNotFound,
	"not_implemented":    cloudprovider.NotImplemented,
	"success":            nil,
}

func (p providerCall) result() string {
	if p.missing {
		p.err = cmp.Or(p.err, cloudprovider.InstanceNotFound)
	}
	for _, label := range slices.Sorted(maps.Keys(resultLabels)) {
		if errors.Is(p.err, resultLabels[label]) {
			return label
		}
	}
	return "error"
}

func (c *Controller) record(p providerCall) {
	c.cfg.Metrics.Count(metrics.ProviderCalls, "operation", p.operation, "result", p.result())
}
