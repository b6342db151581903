// Package property checks that no object that validation accepts can break a component.
//
// A Generator derives objects with boundary values from the examples in examples.yaml, and a Round
// reports a panic, runaway allocation or stall with its seed and the latest objects. The tests here
// cover the control plane and the node's network; the kubelet's test is in package kubelet.
//
// Only tests may import this package.
package property

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"

	"github.com/skiff-k8s/skiff/api"
	"github.com/skiff-k8s/skiff/internal/panics"
)

const (
	seedVariable     = "SKIFF_PROPERTY_SEED"
	durationVariable = "SKIFF_PROPERTY_DURATION"
	journalVariable  = "SKIFF_PROPERTY_JOURNAL" // set only in a round's process

	// A step takes milliseconds and a round a few hundred megabytes: these detect unbounded work.
	memoryLimit   = 2 << 30
	stepCPULimit  = 30 * time.Second
	stepTimeLimit = 3 * time.Minute

	maxFailures = 10
)

// Round is one run of a test with one seed. It has its own process, so that a crash can be reported,
// and an empty network namespace, so that no generated address is reachable.
type Round struct {
	Seed    uint64
	journal *os.File
	steps   atomic.Uint64
}

// Run runs a round with seed 1 or SKIFF_PROPERTY_SEED, then rounds with the following seeds until
// SKIFF_PROPERTY_DURATION has passed. t must be a top-level test.
func Run(t *testing.T, round func(*Round)) {
	var duration time.Duration
	if text := os.Getenv(durationVariable); text != "" {
		var err error
		if duration, err = time.ParseDuration(text); err != nil {
			t.Fatalf("%s: %v", durationVariable, err)
		}
	}
	run(t, duration, round)
}

// Once is Run for a test that gains nothing from more seeds.
func Once(t *testing.T, round func(*Round)) { run(t, 0, round) }

func run(t *testing.T, duration time.Duration, round func(*Round)) {
	if os.Geteuid() != 0 {
		t.Skip("needs root for a network namespace")
	}
	first := uint64(1)
	if text := os.Getenv(seedVariable); text != "" {
		var err error
		if first, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("%s: %v", seedVariable, err)
		}
	}
	if path := os.Getenv(journalVariable); path != "" {
		r := begin(t, first, path)
		round(r)
		r.Check()
		return
	}
	seed, objects, failures := first, 0, 0
	for end := time.Now().Add(duration); seed == first || time.Now().Before(end) && failures < maxFailures; seed++ {
		n, err := spawn(t.Context(), t.Name(), seed)
		objects += n
		if err != nil {
			failures++
			t.Error(err)
		}
	}
	t.Logf("seeds %d to %d: %d requests with generated objects", first, seed-1, objects)
}

// spawn runs a round in a new process and returns the number of its steps.
func spawn(ctx context.Context, test string, seed uint64) (int, error) {
	dir, err := os.MkdirTemp("", "property")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "journal")
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "-test.run=^"+test+"$")
	cmd.Env = append(os.Environ(), journalVariable+"="+path, fmt.Sprintf("%s=%d", seedVariable, seed), "TMPDIR="+dir, "GOGC=200")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	out, failure := cmd.CombinedOutput()
	journal, err := os.ReadFile(path)
	if err != nil {
		return 0, fmt.Errorf("the round did not start: %v\n%s", failure, out)
	}
	steps := bytes.Split(bytes.TrimSpace(journal), []byte("\n"))
	if failure == nil {
		return len(steps), nil
	}
	kept := filepath.Join(os.TempDir(), fmt.Sprintf("skiff-%s-%d.log", test, seed))
	if err := os.Rename(path, kept); err != nil {
		kept = err.Error()
	}
	return len(steps), fmt.Errorf("seed %d failed (%w); repeat with: make property SEED=%d DURATION=0\n%.8000s\nlatest objects, newest last (all: %s):\n%s",
		seed, failure, seed, out, kept, bytes.Join(steps[max(0, len(steps)-3):], []byte("\n")))
}

func begin(t *testing.T, seed uint64, path string) *Round {
	journal, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("enable loopback: %v: %s", err, out)
	}
	r := &Round{Seed: seed, journal: journal}
	// One huge allocation then fails with its own stack. The race detector needs far more address space.
	if info, ok := debug.ReadBuildInfo(); ok && !slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		r.Must(syscall.Setrlimit(syscall.RLIMIT_AS, &syscall.Rlimit{Cur: 4 * memoryLimit, Max: 4 * memoryLimit}))
	}
	slog.SetDefault(r.Logger(nil))
	klog.SetSlogLogger(slog.Default())
	// The default handlers rate-limit by the real clock, which is decades ahead of virtual time.
	utilruntime.ErrorHandlers = nil
	go r.watch()
	return r
}

// Step records an object before a component sees it.
func (r *Round) Step(action string, obj api.Object) {
	r.Check()
	r.steps.Add(1)
	text, err := json.Marshal(obj)
	r.Must(err)
	_, err = fmt.Fprintf(r.journal, "%s %s\n", action, text)
	r.Must(err)
}

// Check fails the round after a recovered panic or a runaway allocation.
func (r *Round) Check() {
	if n, latest := panics.Recovered(); n > 0 {
		r.Failf("recovered %v\n%s", latest, latest.Stack)
	}
	mapped := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	metrics.Read(mapped)
	if n := mapped[0].Value.Uint64(); n > memoryLimit {
		r.Failf("runaway allocation: %d MiB\n%s", n>>20, busyStacks())
	}
}

// Failf ends the round's process, since its components may be unable to stop. Any goroutine may call it.
func (r *Round) Failf(format string, args ...any) {
	fmt.Printf("FINDING: "+format+"\n", args...)
	os.Exit(1)
}

// Must fails the round if err is not nil.
func (r *Round) Must(err error) {
	if err != nil {
		_, file, line, _ := runtime.Caller(1)
		r.Failf("%s:%d: %v", filepath.Base(file), line, err)
	}
}

// Await polls until done returns true.
func (r *Round) Await(what string, done func() bool) {
	for end := time.Now().Add(stepTimeLimit / 2); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			r.Failf("stall: timed out waiting for %s\n%s", what, busyStacks())
		}
	}
}

// Start runs a component until the test ends. It must not return earlier.
func (r *Round) Start(t *testing.T, name string, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := run(ctx); ctx.Err() == nil {
			r.Failf("%s stopped: %v", name, err)
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-done
	})
}

func (r *Round) watch() {
	var step uint64
	var cpuBefore time.Duration
	began := time.Now()
	for range time.Tick(50 * time.Millisecond) {
		r.Check()
		var usage syscall.Rusage
		r.Must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		cpu := time.Duration(usage.Utime.Nano())
		if now := r.steps.Load(); now != step {
			step, cpuBefore, began = now, cpu, time.Now()
		}
		if cpu-cpuBefore > stepCPULimit || time.Since(began) > stepTimeLimit {
			r.Failf("stall: one step has taken %s, %s of it on a CPU\n%s", time.Since(began), cpu-cpuBefore, busyStacks())
		}
	}
}

// busyStacks returns the stacks of the other goroutines that run or wait for a lock.
func busyStacks() string {
	all := make([]byte, 16<<20)
	var busy []string
	for _, stack := range strings.Split(string(all[:runtime.Stack(all, true)]), "\n\n")[1:] {
		state, _, _ := strings.Cut(stack, "\n")
		if strings.Contains(state, "[run") || strings.Contains(state, "Mutex") || strings.Contains(state, "[GC") {
			busy = append(busy, stack)
		}
	}
	return strings.Join(busy, "\n\n")
}

// Logger returns a logger that fails the round on an error about a panic, and on any error whose
// message fatal accepts. fatal may be nil.
func (r *Round) Logger(fatal func(message string) bool) *slog.Logger {
	return slog.New(errorHandler{r, fatal})
}

type errorHandler struct {
	round *Round
	fatal func(string) bool
}

func (h errorHandler) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelError }
func (h errorHandler) WithAttrs([]slog.Attr) slog.Handler           { return h }
func (h errorHandler) WithGroup(string) slog.Handler                { return h }

func (h errorHandler) Handle(_ context.Context, record slog.Record) error {
	text := record.Message
	if strings.Contains(text, "panic") || h.fatal != nil && h.fatal(text) {
		for attr := range record.Attrs {
			text += " " + attr.String()
		}
		h.round.Failf("%s", text)
	}
	return nil
}
