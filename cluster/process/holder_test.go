package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

func TestStopSparesUnrelatedProcess(t *testing.T) {
	bystander := exec.Command("cat")
	input, err := bystander.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := bystander.Start(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "lock")
	lock, err := Lock(path)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := os.WriteFile(path, fmt.Appendln(nil, bystander.Process.Pid), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Stop(t.Context(), path, 20*time.Millisecond); err == nil {
		t.Error("Stop succeeded while the lock is held")
	}
	input.Close()
	if err := bystander.Wait(); err != nil {
		t.Errorf("the unrelated process: %v", err)
	}
}

func TestExitReason(t *testing.T) {
	for log, want := range map[string]string{
		"":                          "",
		"time=1\nskiff: no space\n": "no space",
		"panic: bad page\n\ngoroutine 1:\n\tf.go": "panic: bad page",
		"skiff: earlier\ntime=2\n":                "time=2",
	} {
		if got := exitReason(log); got != want {
			t.Errorf("%q: got %q, want %q", log, got, want)
		}
	}
}
