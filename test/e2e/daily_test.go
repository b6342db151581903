package e2e

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

const nobodyID = 65534

// desktop is a cluster that a user manages with sudo, by name.
type desktop struct {
	*cluster
	home string
}

func (desktop) must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func (d desktop) sudo(args ...string) *exec.Cmd {
	return exec.Command(d.skiff, append(args, "--name", d.name)...)
}

// asUser runs a program through a descriptor, since its directory may be private.
func (d desktop) asUser(t *testing.T, program string, args ...string) *exec.Cmd {
	f, err := os.Open(program)
	d.must(t, err)
	t.Cleanup(func() { f.Close() })
	cmd := exec.Command("/proc/self/fd/3", args...)
	cmd.ExtraFiles, cmd.Dir, cmd.Env = []*os.File{f}, d.home, []string{"HOME=" + d.home}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobodyID, Gid: nobodyID}}
	return cmd
}

func (desktop) expect(t *testing.T, cmd *exec.Cmd, status int, patterns ...string) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).Match(out) }) {
		t.Errorf("%v: %v\n%.4000s\nwant status %d and %q", cmd.Args, err, out, status, patterns)
	}
	return string(out)
}

// mirror serves an image of its own over TLS, as HOST/REPOSITORY:v1.
func (d desktop) mirror(t *testing.T, repository string) (host string, ca []byte) {
	server := httptest.NewTLSServer(registry.New())
	t.Cleanup(server.Close)
	host = server.Listener.Addr().String()
	tag, tagErr := name.NewTag(host + "/" + repository + ":v1")
	img, err := mutate.Config(shellImage(t), v1.Config{Cmd: []string{"/bin/echo", repository}})
	d.must(t, tagErr, err)
	d.must(t, remote.Write(tag, img, remote.WithTransport(server.Client().Transport)))
	return host, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
}

func TestDailyUse(t *testing.T) {
	binaries(t)
	home, err := os.MkdirTemp("/tmp", "skiff-home-")
	d := desktop{home: home}
	d.must(t, err, os.Chown(home, nobodyID, nobodyID))
	t.Cleanup(func() { // runs after the cluster is purged
		if text, err := os.ReadFile(home + "/.kube/config"); err != nil || bytes.Contains(text, []byte("skiff")) {
			t.Errorf("the user's kubeconfig is missing or still has the cluster: %v", err)
		}
		d.must(t, os.RemoveAll(home))
	})
	for k, v := range map[string]string{"SUDO_UID": fmt.Sprint(nobodyID), "SUDO_GID": fmt.Sprint(nobodyID), "SUDO_HOME": home, "KUBECONFIG": "", "SKIFF_MERGE_KUBECONFIG": ""} {
		t.Setenv(k, v)
	}
	trusted, ca := d.mirror(t, "trusted")
	unverified, _ := d.mirror(t, "unverified")
	d.must(t, os.WriteFile(home+"/ca.pem", ca, 0o600), os.WriteFile(home+"/registries.yaml", fmt.Appendf(nil, `
mirrors: {"127.0.0.1:1": {endpoint: ["https://%s/v2", "https://%s"]}}
configs: {%[1]q: {tls: {ca_file: ca.pem}}, %[2]q: {tls: {insecure_skip_verify: true}}}`, trusted, unverified), 0o600),
		os.WriteFile(home+"/kind.yaml", []byte("{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4, nodes: [{role: control-plane}, {role: worker}]}"), 0o600))
	d.cluster = upFrom(t, fmt.Sprint("desktop-", os.Getpid()), func(string) {}, "--node-name", "first", "--private-registry", home+"/registries.yaml")

	t.Run("access", d.access)
	t.Run("images", d.loadImages)
	t.Run("status and logs", d.statusAndLogs)
	t.Run("systemd", d.systemd)
	t.Run("stopped", d.stopped)
}

func (d desktop) access(t *testing.T) {
	d.expect(t, d.asUser(t, d.kubectl, "get", "nodes"), 0, `first +Ready +control-plane`)
	d.expect(t, d.sudo("kubeconfig"), 0, "current-context: skiff-"+d.name)
	d.expect(t, d.sudo("kubeconfig", "--merge"), 0, d.home+"/.kube/config")
	d.expect(t, exec.Command(d.skiff, "--version"), 0, "^skiff .*\nkubernetes v")
	d.expect(t, d.asUser(t, d.skiff, "ls"), 1, "permission denied.*sudo")
	for _, command := range []string{"status", "logs", "kubeconfig", "down", "image ls", "node ls", "token ls", "manifests"} {
		d.expect(t, d.asUser(t, d.skiff, append(strings.Fields(command), "--data-dir", d.dir)...), 1, "permission denied.*sudo")
	}
}

func (d desktop) loadImages(t *testing.T) {
	runPod := func(pod, node string, args ...string) {
		d.k(t, append([]string{"run", pod, "--restart=Never", `--overrides={"spec":{"nodeName":"` + node + `"}}`}, args...)...)
	}
	await := func() { d.k(t, "wait", "pods", "--all", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=180s") }
	runPod("trusted", "first", "--image=127.0.0.1:1/trusted:v1")
	runPod("unverified", "first", "--image=127.0.0.1:1/unverified:v1")
	var archive bytes.Buffer
	d.must(t, tarball.Write(name.MustParseReference("test.local/piped:v1"), shellImage(t), &archive))
	load := d.sudo("image", "load", "-")
	load.Stdin = &archive
	d.expect(t, load, 0, "test.local/piped:v1")
	await()
	d.expect(t, d.sudo("up", "--detach", "-f", d.home+"/kind.yaml"), 0)
	runPod("piped", "kind-worker", "--image=test.local/piped:v1", "--image-pull-policy=Never")
	d.expect(t, d.sudo("node", "add", "late"), 0)
	if out := d.expect(t, d.sudo("image", "ls", "--node", "late"), 0, "piped"); strings.Contains(out, "trusted") {
		t.Errorf("a pulled image was copied:\n%s", out)
	}
	await()
}

func (d desktop) statusAndLogs(t *testing.T) {
	d.must(t, os.MkdirAll(d.dir+"/manifests", 0o755))
	d.writeManifest(t, "edited", "one")
	d.must(t, os.Truncate(d.dir+"/log/node.log", 11<<20))
	d.expect(t, d.sudo("check"), 0, "ok +data file system")
	d.expect(t, exec.Command(d.skiff, "ls"), 0, d.name+" +Running +3 .*"+d.dir)
	d.expect(t, d.sudo("status"), 0, "3 of 3 Ready")
	d.expect(t, d.sudo("logs", "control-plane", "--tail", "1"), 0, "^time=.*\n$")
	d.expect(t, d.sudo("logs", "web"), 1, "control-plane, first, kind-worker, late")
	eventually(t, time.Minute, "the log is rotated", func() error { return os.Remove(d.dir + "/log/node.log.1") })
	eventually(t, time.Minute, "the manifest is applied", func() error { return d.sudo("manifests").Run() })
	d.kill(t, "node")
	eventually(t, time.Minute, "status reports the stopped process", func() error {
		var s struct{ State string }
		if out, err := d.sudo("status", "-o", "json").Output(); err == nil || json.Unmarshal(out, &s) != nil || s.State != "Degraded" {
			return fmt.Errorf("%s (%v)", out, err)
		}
		return nil
	})
}

func (d desktop) writeManifest(t *testing.T, file, object string) {
	d.must(t, os.WriteFile(d.dir+"/manifests/"+file+".yaml", []byte("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: "+object+"}\n"), 0o600))
}

func (d desktop) systemd(t *testing.T) {
	socket, err := net.ListenPacket("unixgram", d.home+"/notify")
	d.must(t, err)
	defer socket.Close()
	startUnit := func(cmd *exec.Cmd) *background {
		cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+d.home+"/notify")
		b, message := start(t, cmd), make([]byte, 64)
		d.must(t, socket.SetReadDeadline(time.Now().Add(2*time.Minute)))
		if n, _, err := socket.ReadFrom(message); err != nil || string(message[:n]) != "READY=1\n" {
			t.Fatalf("%v sent %q: %v; exit: %v\n%s", cmd.Args, message, err, b.end(t, syscall.SIGTERM), b.out)
		}
		return b
	}
	server := startUnit(d.sudo("server"))
	d.expect(t, d.sudo("status"), 0)
	m := newMachine(t, "unit", "192.168.237.1", "192.168.237.2")
	t.Cleanup(func() { d.expect(t, m.on(d.skiff, "down", "--purge", "--data-dir", m.dir), 0) })
	join := strings.Fields(server.await(t, "^ *skiff agent "))[1:]
	startUnit(m.on(slices.Concat([]string{d.skiff}, join, []string{"--data-dir", m.dir, "--node-name", "unit"})...))
	d.expect(t, m.on(d.skiff, "status", "--data-dir", m.dir), 0, "1 of 1 Ready")
}

func (d desktop) stopped(t *testing.T) {
	d.expect(t, d.sudo("down"), 0)
	d.expect(t, d.sudo("status"), 1, "Stopped")
	d.writeManifest(t, "edited", "another")
	d.writeManifest(t, "new", "two")
	d.writeManifest(t, "broken", "[")
	d.expect(t, d.sudo("manifests"), 1, "edited.yaml +Waiting", "new.yaml +Waiting", "broken.yaml +Invalid")
}
