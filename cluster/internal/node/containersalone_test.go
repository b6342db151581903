package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/skiff-k8s/skiff/cluster/internal/serving"
	"github.com/skiff-k8s/skiff/containers"
	"github.com/skiff-k8s/skiff/containers/oci"
)

// isolated reports whether this process has its own network and mount namespaces. If not, it runs
// the test in one that has.
func isolated(t *testing.T) bool {
	t.Helper()
	const marker = "SKIFF_TEST_ISOLATED"
	if os.Getenv(marker) != "" {
		return true
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), marker+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	return false
}

func TestStandaloneRuntimeRepairsItsNetwork(t *testing.T) {
	if _, err := oci.Launcher.Read(); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and the embedded programs; run by make test")
	}
	if !isolated(t) {
		return
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	shell := func(script string) error {
		if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, out)
		}
		return nil
	}
	check(shell("ip link set lo up"))
	root := t.TempDir()
	c := ContainersConfig{
		Root: root, Socket: filepath.Join(root, "cri"), Bridge: "skc", CgroupRoot: fmt.Sprint("/skiff-test-", os.Getpid()),
		PodCIDRs: []netip.Prefix{netip.MustParsePrefix("10.88.0.0/24")}, Logger: slog.Default(),
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	done := make(chan error, 1)
	go func() { done <- RunContainers(ctx, c) }()
	defer func() {
		cancel()
		check(errors.Join(<-done, DownContainers(t.Context(), c)))
	}()
	check(waitSocket(ctx, c.Socket))
	client, err := containers.Dial(c.Socket)
	check(err)
	defer client.Close()
	_, err = client.Runtime.RunPodSandbox(ctx, &runtimeapi.RunPodSandboxRequest{Config: &runtimeapi.PodSandboxConfig{
		Metadata:     &runtimeapi.PodSandboxMetadata{Name: "pod", Namespace: "default", Uid: "uid"},
		PortMappings: []*runtimeapi.PortMapping{{ContainerPort: 80, HostPort: 8080}},
	}})
	check(err)

	check(shell("nft flush ruleset; ip link del skc"))
	check(serving.Poll(ctx, 100*time.Millisecond, func(context.Context) error {
		return shell("ip link show up master skc | grep .; nft list table ip skc | grep masquerade; nft list table ip skc-hostports | grep 8080")
	}))
}
