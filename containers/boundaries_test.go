package containers

import (
	"archive/tar"
	"bytes"
	"errors"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// withFile adds a layer with one file.
func withFile(t *testing.T, img v1.Image, name string, kind byte, content string) v1.Image {
	t.Helper()
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	noErrors(t, w.WriteHeader(&tar.Header{Name: name, Typeflag: kind, Mode: 0o644, Size: int64(len(content))}))
	_, err := w.Write([]byte(content))
	noErrors(t, err, w.Close())
	img, err = mutate.AppendLayers(img, static.NewLayer(buf.Bytes(), types.DockerUncompressedLayer))
	noErrors(t, err)
	return img
}

func TestContainerBoundaries(t *testing.T) {
	h := newHarness(t)
	base := busyboxImage(t, func(c *v1.Config) { c.User, c.Volumes = "0:0", map[string]struct{}{"/data": {}} })
	img := h.pull("busybox", base)
	run := func(name string, f func(t *testing.T)) {
		t.Run(name, func(t *testing.T) { h.t = t; f(t) })
		h.t = t
	}
	for name, odd := range map[string]v1.Image{
		"numeric names": withFile(t, withFile(t, base, "etc/passwd", tar.TypeReg, "1000:x:0:0::/root:\n"), "etc/group", tar.TypeReg, "2000:x:0:1000\n"),
		"FIFOs":         withFile(t, withFile(t, base, "etc/passwd", tar.TypeFifo, ""), "etc/group", tar.TypeFifo, ""),
	} {
		run("identity with "+name, func(t *testing.T) {
			sb, cfg := h.sandbox(nil)
			id := h.create(sb, cfg, h.pull("odd", odd), func(c *runtimeapi.ContainerConfig) {
				c.Command = []string{"sleep", "1000"}
				c.Linux.SecurityContext.RunAsUser = &runtimeapi.Int64Value{Value: 1000}
				c.Linux.SecurityContext.RunAsGroup = &runtimeapi.Int64Value{Value: 2000}
			})
			h.start(id)
			out, err := h.execSync(id, 60, "grep", "-hE", "^(Uid|Gid|Groups):", "/proc/1/status", "/proc/self/status")
			const want = "Uid: 1000 1000 1000 1000 Gid: 2000 2000 2000 2000 Groups: 2000"
			if got := oneLine(string(out.GetStdout())); err != nil || got != want+" "+want {
				t.Errorf("%q, %v", got, err)
			}
		})
	}
	run("a moved tag does not change the image", func(t *testing.T) {
		h.pull("busybox", withFile(t, base, "data/file", tar.TypeReg, "newer"))
		if out, _ := h.run(img, nil, "cat", "/data/file"); out != "content" {
			t.Errorf("got %q", out)
		}
	})
	run("default seccomp profile", func(t *testing.T) {
		probe := filepath.Join(t.TempDir(), "sockets")
		if out, err := exec.Command("gcc", "-static", "-o", probe, "testdata/sockets/main.c").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		const inet, netlink, alg, vsock, wideALG = "2", "16", "38", "40", "0x100000026"
		out, _ := h.run(img, func(c *runtimeapi.ContainerConfig) {
			c.Mounts = []*runtimeapi.Mount{{ContainerPath: "/sockets", HostPath: probe}}
		}, "/sockets", inet, netlink, alg, vsock, wideALG)
		if oneLine(out) != "allowed allowed denied denied denied" {
			t.Errorf("got %q", out)
		}
	})
	run("mount settings", func(t *testing.T) {
		dir := t.TempDir()
		noErrors(t, os.WriteFile(dir+"/run", []byte("#!/bin/sh\n"), 0o755), os.Mkdir(dir+"/sub", 0o755), unix.Mount("tmpfs", dir+"/sub", "tmpfs", 0, ""))
		defer func() { noErrors(t, unix.Unmount(dir+"/sub", unix.MNT_DETACH)) }()
		out, _ := h.run(img, func(c *runtimeapi.ContainerConfig) {
			c.Mounts = []*runtimeapi.Mount{
				{ContainerPath: "/a", HostPath: dir, Readonly: true},
				{ContainerPath: "/b", HostPath: dir, Readonly: true, RecursiveReadOnly: true, MountOptions: []string{"noexec"}},
			}
		}, "sh", "-c", `for c in "touch /a/f" "touch /a/sub/f" /a/run "touch /b/f" "touch /b/sub/f" /b/run; do $c && echo $c; done 2>/dev/null`)
		if out != "touch /a/sub/f\n/a/run\n" {
			t.Errorf("these succeeded: %q", out)
		}
	})
	run("an exit is reported when its record cannot be written", func(t *testing.T) {
		sb, cfg := h.sandbox(nil)
		id := h.create(sb, cfg, img, func(c *runtimeapi.ContainerConfig) { c.Command = []string{"sleep", "1000"} })
		h.start(id)
		record := filepath.Join(h.dir, "containers", id, "container.json")
		noErrors(t, os.Remove(record), os.Mkdir(record, 0o700))
		_, err := h.Runtime.StopContainer(t.Context(), &runtimeapi.StopContainerRequest{ContainerId: id})
		if st := h.status(id); err != nil || st.GetExitCode() != 137 {
			t.Errorf("%v, %v", st, err)
		}
	})
	run("usage includes image volumes", func(t *testing.T) {
		_, st := h.run(img, nil, "sh", "-c", "for f in /big /data/big; do head -c 1048576 /dev/urandom >$f; done")
		stats, err := h.Runtime.ContainerStats(t.Context(), &runtimeapi.ContainerStatsRequest{ContainerId: st.GetId()})
		if used := stats.GetStats().GetWritableLayer().GetUsedBytes().GetValue(); err != nil || used>>20 != 2 {
			t.Errorf("%d bytes, %v", used, err)
		}
	})
}

func TestExistingDirectoriesAreClosed(t *testing.T) {
	root := t.TempDir()
	dirs := []string{"/layers", "/images", "/containers", "/sandboxes", "/run/containers", "/run/sandboxes"}
	for _, dir := range dirs {
		noErrors(t, os.MkdirAll(root+dir, 0o755))
	}
	_, err := New(testConfig(root, ""))
	noErrors(t, err)
	for _, dir := range dirs {
		info, err := os.Stat(root + dir)
		if noErrors(t, err); info.Mode().Perm() != 0o700 {
			t.Errorf("%s: %v", dir, info.Mode())
		}
	}
}

func TestDownLeavesForeignDirectories(t *testing.T) {
	root := t.TempDir()
	foreign := filepath.Join(root, "containers", newID())
	noErrors(t, os.MkdirAll(foreign, 0o700))
	if err := Down(t.Context(), testConfig(root, "")); err == nil || !strings.Contains(err.Error(), "does not belong") {
		t.Errorf("got %v", err)
	}
	_, err := os.Stat(foreign)
	noErrors(t, err)
}

func TestPanicFailsOneCall(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	noErrors(t, err)
	server := newServer(slog.New(slog.DiscardHandler))
	runtimeapi.RegisterRuntimeServiceServer(server, &Runtime{}) // its network and events are nil
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()
	client, err := Dial(socket)
	noErrors(t, err)
	defer client.Close()
	if _, err := client.Runtime.Status(t.Context(), &runtimeapi.StatusRequest{}); status.Code(err) != codes.Internal {
		t.Errorf("unary call: %v", err)
	}
	events, err := client.Runtime.GetContainerEvents(t.Context(), &runtimeapi.GetEventsRequest{})
	noErrors(t, err)
	if _, err := events.Recv(); status.Code(err) != codes.Internal {
		t.Errorf("stream: %v", err)
	}
	_, err = client.Runtime.Version(t.Context(), &runtimeapi.VersionRequest{})
	noErrors(t, err)
}
