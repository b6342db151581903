package stats

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/skiff-k8s/skiff/kubelet/cri"
)

// WritableLayers returns the bytes in the writable layer of each running container of a pod, by
// container name. With an error it still returns the containers that could be measured.
func (p *Provider) WritableLayers(ctx context.Context, uid types.UID) (map[string]uint64, error) {
	pod, err := p.cfg.CRI.PodStatus(ctx, uid)
	if err != nil {
		return nil, err
	}
	used := map[string]uint64{}
	var errs []error
	for _, c := range pod.Containers {
		if c.State != cri.StateRunning {
			continue
		}
		resp, err := p.cfg.CRI.Runtime.ContainerStats(ctx, &runtimeapi.ContainerStatsRequest{ContainerId: c.ID})
		if err != nil && !cri.NotFound(err) {
			errs = append(errs, fmt.Errorf("read stats of container %s: %w", c.Name, err))
		}
		used[c.Name] += resp.GetStats().GetWritableLayer().GetUsedBytes().GetValue()
	}
	return used, errors.Join(errs...)
}

// ImageFs returns the usage of the file system that holds the runtime's images.
func (p *Provider) ImageFs(ctx context.Context) (*statsapi.FsStats, error) {
	resp, err := p.cfg.CRI.Images.ImageFsInfo(ctx, &runtimeapi.ImageFsInfoRequest{})
	if err != nil {
		return nil, fmt.Errorf("locate the image file system: %w", err)
	}
	if len(resp.ImageFilesystems) == 0 {
		return nil, errors.New("the container runtime reports no image file system")
	}
	return fsStats(resp.ImageFilesystems[0].GetFsId().GetMountpoint(), time.Now()), nil
}
