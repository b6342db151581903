package pods

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/skiff-k8s/skiff/kubelet/probes"
)

// maxExecOutput is how much output of a probe or hook is kept for events and statuses.
const maxExecOutput = 10 << 10

// exec runs a command in a container; no timeout: until the context ends.
func (m *Manager) exec(ctx context.Context, id string, cmd []string, timeout time.Duration) ([]byte, int32, error) {
	resp, err := m.cfg.CRI.Runtime.ExecSync(ctx, &runtimeapi.ExecSyncRequest{ContainerId: id, Cmd: cmd, Timeout: int64(timeout / time.Second)})
	if err != nil {
		return nil, 0, err
	}
	stdout := resp.Stdout[:min(len(resp.Stdout), maxExecOutput)]
	stderr := resp.Stderr[:min(len(resp.Stderr), maxExecOutput-len(stdout))]
	return slices.Concat(stdout, stderr), resp.ExitCode, nil
}

// hook runs a lifecycle handler. The message is for the container's status.
func (m *Manager) hook(ctx context.Context, pod *corev1.Pod, c *corev1.Container, id, ip string, h *corev1.LifecycleHandler) (string, error) {
	switch {
	case h.Exec != nil:
		out, code, err := m.exec(ctx, id, h.Exec.Command, 0)
		if err == nil && code != 0 {
			err = fmt.Errorf("command '%s' exited with %d: %s", strings.Join(h.Exec.Command, " "), code, out)
		}
		if err != nil {
			return fmt.Sprintf("Exec lifecycle hook (%v) for Container %q in Pod %q failed - error: %v", h.Exec.Command, c.Name, describe(pod), err), err
		}
		return "", nil
	case h.HTTPGet != nil:
		if err := m.httpHook(ctx, pod, c, ip, h.HTTPGet); err != nil {
			return fmt.Sprintf("HTTP lifecycle hook (%s) for Container %q in Pod %q failed - error: %v", h.HTTPGet.Path, c.Name, describe(pod), err), err
		}
		return "", nil
	case h.Sleep != nil:
		t := time.NewTimer(durationOf(h.Sleep.Seconds))
		defer t.Stop()
		select {
		case <-t.C:
		case <-ctx.Done():
		}
		return "", nil
	}
	err := fmt.Errorf("invalid handler: %v", h)
	return fmt.Sprintf("Cannot run handler: %v", err), err
}

// httpHook sends a hook's request. Unlike a probe, it succeeds with any status code.
func (m *Manager) httpHook(ctx context.Context, pod *corev1.Pod, c *corev1.Container, ip string, action *corev1.HTTPGetAction) error {
	u, header, err := probes.HTTPTarget(c, ip, action)
	if err != nil {
		return err
	}
	if header.Get("User-Agent") == probes.UserAgent {
		header.Set("User-Agent", "kube-lifecycle/1.37")
	}
	get := func() error {
		if ok, msg := probes.Get(ctx, u, header); !ok && !strings.HasPrefix(msg, "HTTP probe failed with statuscode") {
			return errors.New(truncate(msg, maxExecOutput))
		}
		return nil
	}
	if err = get(); err == nil || !strings.HasSuffix(err.Error(), http.ErrSchemeMismatch.Error()) {
		return err
	}
	// As upstream, an HTTPS hook that reaches an HTTP server is repeated without credentials.
	u.Scheme = "http"
	header.Del("Authorization")
	if get() != nil {
		return err
	}
	m.podEvent(pod, corev1.EventTypeWarning, "LifecycleHTTPFallback", fmt.Sprintf("request to HTTPS lifecycle hook %s got HTTP response, retry with HTTP succeeded", u.Host))
	return nil
}
