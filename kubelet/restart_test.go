package kubelet

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clienttesting "k8s.io/client-go/testing"

	"github.com/skiff-k8s/skiff/host/mount"
	"github.com/skiff-k8s/skiff/kubelet/internal/fakeapi"
	"github.com/skiff-k8s/skiff/kubelet/internal/fakecri"
)

func fakeConfig(t *testing.T, rt *fakecri.Server) Config {
	dir := t.TempDir()
	return Config{
		NodeName: "n1", Client: fakeapi.New(), RuntimeEndpoint: rt.Endpoint(), RootDir: dir + "/kubelet", PodLogsDir: dir + "/logs", ContainerLogsDir: "-",
		NodeIPs: []string{"127.0.0.1"}, CgroupMount: "-", Mounts: &mount.Twin{}, Logger: slog.New(slog.DiscardHandler),
	}
}

// runUntilReady runs a kubelet until it has reported a Ready node, and returns that node.
func runUntilReady(t *testing.T, cfg Config) *corev1.Node {
	t.Helper()
	k, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	go func() {
		defer cancel()
		select {
		case <-k.Ready():
		case <-ctx.Done():
		}
	}()
	if err := k.Run(ctx); err != nil || !errors.Is(ctx.Err(), context.Canceled) {
		t.Fatal(err, ctx.Err())
	}
	n, err := cfg.Client.CoreV1().Nodes().Get(t.Context(), cfg.NodeName, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestRestartKeepsNodeConditions(t *testing.T) {
	rt, client := fakecri.Start(t), fakeapi.New()
	cfg := fakeConfig(t, rt)
	cfg.Client = client
	n := runUntilReady(t, cfg)
	for i := range n.Status.Conditions {
		n.Status.Conditions[i].Status = corev1.ConditionTrue // Ready, and under every pressure
	}
	if _, err := client.CoreV1().Nodes().UpdateStatus(t.Context(), n, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}

	// The runtime first fails, then has no network, then works.
	var checks atomic.Int32
	rt.Set(func() {
		rt.Fail = func(method string, _ any) error {
			if method != "Status" {
				return nil
			}
			if checks.Add(1) == 1 {
				return errors.New("starting")
			}
			rt.Set(func() { rt.NetworkDown = checks.Load() == 2 })
			return nil
		}
	})
	client.ClearActions()
	runUntilReady(t, cfg)
	for _, a := range client.Actions() {
		if p, ok := a.(clienttesting.PatchAction); ok && bytes.Contains(p.GetPatch(), []byte(`"status":"False"`)) {
			t.Errorf("the restart changed a condition: %s", p.GetPatch())
		}
	}
}

func TestPodDirectoriesAreClosed(t *testing.T) {
	cfg := fakeConfig(t, fakecri.Start(t))
	for _, state := range []string{"new", "existing"} {
		runUntilReady(t, cfg)
		for _, dir := range []string{cfg.RootDir + "/pods", cfg.PodLogsDir} {
			fi, err := os.Stat(dir)
			if err = errors.Join(err, os.Chmod(dir, 0o755)); err != nil {
				t.Fatal(err)
			}
			if fi.Mode()&0o027 != 0 {
				t.Errorf("%s directory %s has mode %v", state, dir, fi.Mode())
			}
		}
	}
}

func TestEvictionThresholdsLowerAllocatable(t *testing.T) {
	cfg := fakeConfig(t, fakecri.Start(t))
	cfg.Capacity = corev1.ResourceList{corev1.ResourceEphemeralStorage: resource.MustParse("100Gi")}
	cfg.EvictionHard = map[string]string{"nodefs.available": "25%"}
	if got := runUntilReady(t, cfg).Status.Allocatable.StorageEphemeral().String(); got != "75Gi" {
		t.Errorf("allocatable storage %s, want 75Gi", got)
	}
}
