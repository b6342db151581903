package cluster

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/process"
)

// A process that was killed holds its lock until the kernel has taken it apart: up must not
// take it for one that runs.
func TestTendStartsWhatJustEnds(t *testing.T) {
	dir := t.TempDir()
	program := filepath.Join(dir, "skiff")
	if err := os.WriteFile(program, []byte("#!/bin/sh\necho \"started as $1\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	r := &Running{Paths: config.Paths{Dir: dir}, opts: UpOptions{Executable: program}, steps: newSteps(io.Discard)}
	dying, err := process.Lock(r.Paths.Lock(config.ControlPlane))
	if err != nil {
		t.Fatal(err)
	}
	child, err := r.ensure(r.role(config.ControlPlane))
	if err != nil || child != nil {
		t.Fatalf("%v, %v, want nothing: it seems to run", child, err)
	}
	limit, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ctx, stop := r.tend(limit, r.role(config.ControlPlane), child)
	defer stop()
	if err := dying.Close(); err != nil {
		t.Fatal(err)
	}
	<-ctx.Done()
	if cause := context.Cause(ctx); cause == nil || !strings.Contains(cause.Error(), "started as control-plane") {
		t.Errorf("ended by %v, want the end of the one that was started", cause)
	}
}

// One that runs is left alone, and stop waits for whoever watched it.
func TestTendLeavesWhatRuns(t *testing.T) {
	r := &Running{Paths: config.Paths{Dir: t.TempDir()}, opts: UpOptions{Executable: "/bin/false"}, steps: newSteps(io.Discard)}
	lock, err := process.Lock(r.Paths.Lock(config.Node))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	ctx, stop := r.tend(t.Context(), r.role(config.Node), nil)
	stop()
	if cause := context.Cause(ctx); cause != context.Canceled {
		t.Errorf("ended by %v", cause)
	}
	if _, err := os.Stat(r.Paths.Log(config.Node)); !os.IsNotExist(err) {
		t.Errorf("it was started: %v", err)
	}
}

// Whatever is refused of a new cluster leaves no trace of it, so that the mended command begins anew.
func TestRefusedSettingsLeaveNothing(t *testing.T) {
	mode := "often"
	for name, o := range map[string]UpOptions{
		"runtime":     {RuntimeEndpoint: "containerd.sock"},
		"pod network": {PodNetwork: config.PodNetworkChange{Mode: &mode}},
		"audit":       {Audit: config.AuditConfig{PolicyFile: "/nowhere/policy.yaml"}},
		"etcd":        {Etcd: &config.ExternalEtcd{Servers: []string{"no url"}}},
		"nodes":       {Nodes: -1},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "d")
			o.Name, o.Dir, o.Progress = "one", dir, io.Discard
			if _, err := Up(t.Context(), o); err == nil || !strings.HasPrefix(err.Error(), "--") {
				t.Fatalf("got %v, want an error that names a flag", err)
			}
			if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the data directory is there (%v)", err)
			}
		})
	}
}
