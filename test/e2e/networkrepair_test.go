package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestNetworkWithoutAPIServer has a node restore its network, answer DNS truthfully and stop
// promptly while the API server hangs or refuses connections.
func TestNetworkWithoutAPIServer(t *testing.T) {
	c := upWith(t, "--nodes", "2")
	second := c.further(t)[0]
	first := c.k(t, "get", "nodes", "--field-selector=metadata.name!="+second, "-o", "jsonpath={.items[0].metadata.name}")
	for pod, node := range map[string]string{"near": first, "far": second} {
		eventually(t, time.Minute, "the pod is created", func() error {
			_, err := c.try("run", pod, "--image=skiff.local/hello:v1", "--override-type=strategic", fmt.Sprintf(
				`--overrides={"spec":{"nodeName":%q,"containers":[{"name":%q,"ports":[{"containerPort":8080,"hostPort":18088}]}]}}`, node, pod))
			return err
		})
	}
	c.k(t, "apply", "-f", policyFile(t, "near", `{podSelector: {matchLabels: {run: near}}}`))
	service := c.k(t, "expose", "pod", "far", "-o", "jsonpath={.spec.clusterIP}")
	c.k(t, "wait", "pod", "--all", "--for=condition=Ready", "--timeout=120s")
	host := c.k(t, "get", "pod", "near", "-o", "jsonpath={.status.hostIP}")
	gateway := c.k(t, "get", "node", first, "-o", `jsonpath={.metadata.annotations.skiff\.dev/dns}`)

	// Scripts touch only this cluster's tables and links, whose names begin with its bridge's.
	bridge, err := run("ip", "-br", "addr", "show", "to", gateway)
	if bridge, _, _ = strings.Cut(bridge, " "); err != nil || bridge == "" {
		t.Fatalf("no bridge has %s: %v", gateway, err)
	}
	shell := func(script string) error {
		_, err := run("sh", "-ec", script, "sh", bridge, filepath.Join(c.dir, "run", "netns", second))
		return err
	}
	works := func() error {
		for _, address := range []string{service + ":8080", host + ":18088"} {
			conn, err := net.DialTimeout("tcp", address, 300*time.Millisecond)
			if err != nil {
				return err
			}
			conn.Close()
		}
		return nil
	}
	restored := func() error {
		if err := shell(`for t in "" l -services -hostports -policies -vxlan; do nft list table $1$t; done; nsenter --net=$2 ip route | grep default`); err != nil {
			return err
		}
		return works()
	}
	damage := func(script string) {
		t.Helper()
		if err := shell(`nft list tables | grep " $1" | sed 's/^/delete /' | nft -f -; ` + script); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		eventually(t, time.Minute, "the network is restored", restored)
		t.Log("restored after", time.Since(start))
	}
	logFile := filepath.Join(c.dir, "log", "node.log")
	stopNode := func() {
		t.Helper()
		start := time.Now()
		if err := syscall.Kill(c.pid(t, "node"), syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if _, err := run("flock", "--shared", "--timeout=30", filepath.Join(c.dir, "run", "node.lock"), "true"); err != nil {
			t.Fatalf("the node process ignores SIGTERM: %v", err)
		}
		t.Log("stopped after", time.Since(start))
	}
	eventually(t, time.Minute, "the network works", restored)

	if err := syscall.Kill(c.pid(t, "control-plane"), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	func() {
		defer c.kill(t, "control-plane")
		damage(`ip link del $1; ip link del ${1}l; nsenter --net=$2 ip route flush dev eth0`)
		stopNode()
	}()

	log, err := os.OpenFile(logFile, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	node := exec.Command(c.skiff, "node", "--data-dir", c.dir)
	node.Stderr = log
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(gateway, "53"))
	}}
	eventually(t, time.Minute, "DNS reports a server failure", func() error {
		_, err := resolver.LookupHost(t.Context(), "far.default.svc.cluster.local.")
		failure, ok := errors.AsType[*net.DNSError](err)
		if !ok || failure.IsNotFound {
			t.Fatalf("a false answer: %v", err)
		}
		if failure.Err != "server misbehaving" {
			return err
		}
		return nil
	})
	damage(`nsenter --net=$2 ip link del eth0`)
	stopNode()
	if err := node.Wait(); err != nil {
		t.Errorf("the node process: %v", err)
	}
}
