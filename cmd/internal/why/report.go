package why

import (
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// State is the outcome of a step. A greater state takes precedence in the verdict.
type State int

// The states of a step.
const (
	OK      State = iota
	Warning       // suspicious, but valid
	Waiting       // expected to proceed without help
	Unknown       // a read failed
	Blocked       // needs a fix
)

// Stage names a step in the chain.
type Stage string

const (
	stageOwners       Stage = "owners"
	stageRollout      Stage = "rollout"
	stageCreate       Stage = "create"
	stagePods         Stage = "pods"
	stageScheduling   Stage = "scheduling"
	stageNode         Stage = "node"
	stageVolumes      Stage = "volumes"
	stageSandbox      Stage = "sandbox"
	stagePull         Stage = "pull"
	stageStart        Stage = "start"
	stageProbes       Stage = "probes"
	stageCompletion   Stage = "completion"
	stageSelector     Stage = "selector"
	stagePorts        Stage = "ports"
	stageEndpoints    Stage = "endpoints"
	stageLoadBalancer Stage = "address"
	stageBinding      Stage = "binding"
	stageResize       Stage = "resize"
	stageDeletion     Stage = "deletion"
	stageEvents       Stage = "events"
)

// Step is one link of the chain. Its strings hold unescaped text from the cluster.
type Step struct {
	Stage   Stage
	State   State
	Text    string
	Details []string
	Fix     string

	log *logSource
}

func step(stage Stage, state State, format string, args ...any) Step {
	return Step{Stage: stage, State: state, Text: fmt.Sprintf(format, args...)}
}

func (s Step) withFix(fix string) Step {
	s.Fix = fix
	return s
}

// unreadable reports a failed read.
func unreadable(stage Stage, what string, err error) Step {
	s := step(stage, Unknown, "cannot read %s: %v", what, err)
	if apierrors.IsForbidden(err) {
		return s.withFix("Use credentials that may read " + what + ".")
	}
	return s.withFix("Check the connection to the API server and try again.")
}

// Object is the diagnosis of one object and of those that it depends on.
type Object struct {
	Kind, Name string
	Summary    string
	Similar    int // additional pods that this one represents
	Steps      []Step
	Children   []*Object
}

// add appends a step and reports whether it passed.
func (o *Object) add(s Step) bool {
	o.Steps = append(o.Steps, s)
	return s.State <= Warning
}

// Cause returns the step that decides the verdict, and its object. Among equally severe steps
// a dependency's comes first, because the parent's is usually its consequence.
func (o *Object) Cause() (*Object, Step) {
	at, worst := o, Step{}
	for _, child := range o.Children {
		if c, s := child.Cause(); s.State > worst.State {
			at, worst = c, s
		}
	}
	for _, s := range o.Steps {
		if s.State > worst.State {
			at, worst = o, s
		}
	}
	return at, worst
}

// State returns the verdict.
func (o *Object) State() State {
	_, s := o.Cause()
	return s.State
}

// maxShown limits every list in a report.
const maxShown = 3

func firstFew[T any](items []T) []T { return items[:min(len(items), maxShown)] }

func joinFew(items []string) string {
	text := strings.Join(firstFew(items), ", ")
	if len(items) > maxShown {
		text += fmt.Sprintf(" and %d more", len(items)-maxShown)
	}
	return text
}
