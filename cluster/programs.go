package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/process"
)

func anyRunning(p config.Paths) (bool, error) {
	for _, role := range []config.Role{config.ControlPlane, config.Node} {
		pid, err := process.Running(p.Lock(role))
		if err != nil || pid != 0 {
			return pid != 0, err
		}
	}
	return false, nil
}

// program is a process of the cluster.
type program struct {
	// name is what people are told.
	name      string
	lock, log string
	argv      []string
	place     process.Place
	// before makes what the process needs; nil: nothing.
	before func() error
}

func (r *Running) role(role config.Role) program {
	return program{
		name: "the " + string(role) + " process", lock: r.Paths.Lock(role), log: r.Paths.Log(role),
		argv: []string{r.opts.Executable, string(role), "--data-dir", r.Paths.Dir},
	}
}

// short is the name as a step.
func (p program) short() string {
	return strings.TrimSuffix(strings.TrimPrefix(p.name, "the "), " process")
}

// ensure starts a program unless it runs; nil: it ran already.
func (r *Running) ensure(p program) (*process.Child, error) {
	pid, err := process.Running(p.lock)
	if err != nil {
		return nil, err
	}
	if pid != 0 {
		r.steps.done(fmt.Sprintf("%s is already running (pid %d)", p.short(), pid))
		return nil, nil
	}
	return r.launch(p)
}

func (r *Running) launch(p program) (*process.Child, error) {
	child, err := p.start()
	if err != nil {
		return nil, err
	}
	r.launched.Store(true)
	r.steps.done(fmt.Sprintf("%s started (pid %d)", p.short(), child.PID))
	return child, nil
}

func (p program) start() (*process.Child, error) {
	if p.before != nil {
		if err := p.before(); err != nil {
			return nil, fmt.Errorf("start %s: %w", p.name, err)
		}
	}
	return p.place.Start(p.argv, p.log)
}

// tend ends the context with the reason when a child ends. A program that ran already may have been
// killed a moment ago and only be on its way out: then it is started.
func (r *Running) tend(ctx context.Context, p program, child *process.Child) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if child == nil {
			if err := process.WaitFree(ctx, p.lock); err != nil {
				cancel(err)
				return
			}
			if ctx.Err() != nil {
				return
			}
			var err error
			if child, err = r.launch(p); err != nil {
				cancel(err)
				return
			}
		}
		select {
		case <-child.Done:
			cancel(fmt.Errorf("%s exited: %w", p.name, child.Failure()))
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil); <-done }
}

// Supervise starts processes again that end, until ctx ends.
func (r *Running) Supervise(ctx context.Context) error {
	const pause = time.Second // between two looks, and so between two starts
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if pid, _ := process.Running(changeLock(r.Paths)); pid != 0 {
			continue // another command is restarting the processes
		}
		programs, err := r.programs()
		if err != nil {
			return err
		}
		for _, p := range programs {
			if pid, err := process.Running(p.lock); err != nil {
				return err
			} else if pid != 0 {
				continue
			}
			if p.lock == r.Paths.Lock(config.ControlPlane) {
				if err := admin.CheckStore(r.Paths); err != nil {
					return errors.Join(err, Halt(ctx, r.Paths.Dir))
				}
			}
			fmt.Fprintf(r.opts.Progress, "%s exited; restarting it (log: %s) %s\n", p.name, p.log, process.LastError(p.log))
			if _, err := p.start(); err != nil {
				return err
			}
		}
	}
}
