package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// slowBuffer is slower than any hop, so that all their buffers are full when the command exits.
type slowBuffer struct{ data []byte }

func (b *slowBuffer) Write(p []byte) (int, error) {
	time.Sleep(2 * time.Millisecond)
	b.data = append(b.data, p...)
	return len(p), nil
}

func TestStreamsAreCompleteOrFail(t *testing.T) {
	c := up(t)
	c.loadShell(t)
	c.k(t, "wait", "--for=create", "serviceaccount/default")
	c.k(t, "run", "box", "--image=test.local/shell:v1", "--", "sh", "-c", "echo started; exec sleep 9999")
	c.k(t, "wait", "--for=condition=Ready", "--timeout=2m", "pod/box")
	c.k(t, "exec", "box", "--", "busybox", "--install", "-s", "/bin")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	kubectl := func(websockets string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, c.kubectl, args...)
		cmd.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(c.dir, "kubeconfig"), "KUBECTL_REMOTE_COMMAND_WEBSOCKETS="+websockets)
		cmd.Stderr = t.Output()
		return cmd
	}
	data := make([]byte, 6<<20)
	_, _ = rand.Read(data) // never fails
	file := filepath.Join(t.TempDir(), "data")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	endless := []*exec.Cmd{kubectl("true", "logs", "-f", "box")}
	for _, ws := range []string{"true", "false"} {
		var echoed slowBuffer
		echo := kubectl(ws, "exec", "-i", "box", "--", "cat")
		echo.Stdin, echo.Stdout = bytes.NewReader(data), &echoed
		for _, cmd := range []*exec.Cmd{echo, kubectl(ws, "cp", file, "box:tmp/"+ws), kubectl(ws, "cp", "box:tmp/"+ws, file+ws)} {
			if err := cmd.Run(); err != nil {
				t.Fatalf("WebSockets %s: %s: %v", ws, cmd, err)
			}
		}
		if copied, err := os.ReadFile(file + ws); err != nil || !bytes.Equal(copied, data) || !bytes.Equal(echoed.data, data) {
			t.Errorf("WebSockets %s: of %d bytes cp returned %d and exec %d: %v", ws, len(data), len(copied), len(echoed.data), err)
		}
		endless = append(endless, kubectl(ws, "exec", "box", "--", "sh", "-c", "echo started; sleep 9999"))
	}

	attach := kubectl("true", "run", "open", "--image=test.local/shell:v1", "--stdin", "--leave-stdin-open", "--", "cat")
	attach.Stdin = strings.NewReader("input\n")
	if err := attach.Run(); err != nil {
		t.Errorf("attach to a container whose input stays open: %v", err)
	}

	for _, cmd := range endless {
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err == nil {
			_, err = io.ReadFull(out, make([]byte, len("started")))
		}
		if err != nil {
			t.Fatalf("%s: %v", cmd, err)
		}
	}
	c.kill(t, "node")
	for _, cmd := range endless {
		if err := cmd.Wait(); err == nil || ctx.Err() != nil {
			t.Errorf("%s, after the node process was killed: %v", cmd, err)
		}
	}
}
