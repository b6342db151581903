// Package why finds the step that blocks a Kubernetes object. A diagnosis depends only on
// the time and on what a Reader returns; all network access is in APIReader.
package why

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// patience is how long a component may leave an object untouched before that counts as blocked.
const patience = 30 * time.Second

// Target identifies the object to diagnose.
type Target struct{ Kind, Namespace, Name string }

type kind struct {
	name, short, group string
	diagnose           func(d *diagnosis, name string) (*Object, error)
}

var kinds = []kind{
	{"Deployment", "deploy", "apps", readAnd(Reader.Deployment, (*diagnosis).deployment)},
	{"ReplicaSet", "rs", "apps", readAnd(Reader.ReplicaSet, (*diagnosis).replicaSet)},
	{"StatefulSet", "sts", "apps", readAnd(Reader.StatefulSet, (*diagnosis).statefulSet)},
	{"DaemonSet", "ds", "apps", readAnd(Reader.DaemonSet, (*diagnosis).daemonSet)},
	{"Job", "job", "batch", readAnd(Reader.Job, (*diagnosis).job)},
	{"Pod", "po", "", readAnd(Reader.Pod, (*diagnosis).pod)},
	{"Service", "svc", "", readAnd(Reader.Service, (*diagnosis).service)},
	{"PersistentVolumeClaim", "pvc", "", readAnd(Reader.Claim, (*diagnosis).claimAndConsumers)},
	{"Namespace", "ns", "", readAnd(Reader.Namespace, (*diagnosis).namespaceDeletion)},
}

func readAnd[T metav1.Object](get func(Reader, string) (T, error), diagnose func(*diagnosis, T) *Object) func(*diagnosis, string) (*Object, error) {
	return func(d *diagnosis, name string) (*Object, error) {
		obj, err := get(d.read, name)
		if err != nil {
			return nil, err
		}
		o := diagnose(d, obj)
		o.Steps = append(d.owners(obj), o.Steps...)
		return o, nil
	}
}

func findKind(text string) (kind, error) {
	resource, group, _ := strings.Cut(strings.ToLower(text), ".")
	var supported []string
	for _, k := range kinds {
		singular := strings.ToLower(k.name)
		if slices.Contains([]string{singular, singular + "s", k.short}, resource) && slices.Contains([]string{"", k.group, "v1." + k.group}, group) {
			return k, nil
		}
		supported = append(supported, singular)
	}
	return kind{}, fmt.Errorf("unsupported kind %q (supported: %s)", text, strings.Join(supported, ", "))
}

// ParseTarget reads "KIND/NAME" or "KIND NAME". It sets Namespace only if the target is one.
func ParseTarget(args []string) (Target, error) {
	parts := strings.Split(strings.Join(args, "/"), "/")
	if len(parts) != 2 {
		return Target{}, fmt.Errorf("expected one KIND/NAME, such as deployment/web, but got %q", strings.Join(args, " "))
	}
	k, err := findKind(parts[0])
	if err != nil {
		return Target{}, err
	}
	t := Target{Kind: k.name, Name: parts[1]}
	if len(validation.IsDNS1123Subdomain(t.Name)) > 0 {
		return Target{}, fmt.Errorf("%q is not a valid %s name", t.Name, t.Kind)
	}
	if t.Kind == "Namespace" {
		t.Namespace = t.Name
	}
	return t, nil
}

type diagnosis struct {
	read         Reader
	namespace    string
	now          time.Time
	kubectlFlags []string
}

// Diagnose examines the target, given a Reader for its namespace. It fails only if the target
// itself cannot be read; other failed reads are part of the result. Suggested commands carry
// kubectlFlags, so that they address the cluster that was examined.
func Diagnose(r Reader, t Target, now time.Time, kubectlFlags ...string) (*Object, error) {
	k, err := findKind(t.Kind)
	if err != nil {
		return nil, err
	}
	d := &diagnosis{read: r, namespace: t.Namespace, now: now, kubectlFlags: kubectlFlags}
	o, err := k.diagnose(d, t.Name)
	if err != nil {
		return nil, err
	}
	d.attachLogs(o)
	return o, nil
}

// overdue is Waiting until patience has passed, and then Blocked.
func (d *diagnosis) overdue(since metav1.Time) State {
	if d.now.Sub(since.Time) > patience {
		return Blocked
	}
	return Waiting
}

var shellSafe = regexp.MustCompile(`^[\w./:=,@-]+$`)

// kubectl formats a command that is safe to paste into a shell.
func (d *diagnosis) kubectl(args ...string) string {
	words := slices.Concat([]string{"kubectl"}, d.kubectlFlags, []string{"-n", d.namespace}, args)
	for i, w := range words {
		if !shellSafe.MatchString(w) {
			words[i] = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
