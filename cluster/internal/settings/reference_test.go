package settings

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/skiff-k8s/skiff/internal/generated"
)

// In referenceIntro, ~ stands for a backquote.
const referenceIntro = `# Settings reference

These are the settings of ~skiff up~, ~skiff server~ and ~skiff agent~. This page is generated from their declarations by ~make docs~.

## Sources

A flag wins over its variable, and a variable over the [cluster file](cluster-file.md). Settings are saved in the data directory, so
an omitted setting keeps its value. An empty flag (~--without ""~) or an empty list or map in the file restores the default. An empty
variable is ignored.

- Lists are comma-separated. A repeatable ~key=value~ setting takes one entry per flag, one per line of its variable, or a map in the file.
- Relative paths start at the working directory, or at the cluster file. A file that a setting names can have up to 4 MiB.
- A setting that can never change is rejected if the file and a flag or variable disagree.
- ~--name~, ~--data-dir~ and ~--nodes~ also read ~SKIFF_NAME~, ~SKIFF_DATA_DIR~ and ~SKIFF_NODES~. The first two are ignored if either flag is given.

## Changes

Run the command again with the new value. It restarts the processes that read the setting, and pods keep running. Editing a file that
a setting names, such as the audit policy, counts as a change. If any setting is rejected, nothing is changed. Disabling the API
server, kubelet or proxy with ~--without~ requires ~skiff down~ first.

## Several machines

A joining machine inherits the settings marked below, with the files that they name, unless it sets its own value.

- Agents read them each time they start, from the ConfigMap ~kube-system/kubeadm-config~. Nodes and join tokens can read that
  ConfigMap, so registry credentials are not in it. If the API server is unreachable, an agent starts with its saved values.
- Control planes receive them once, encrypted with the certificate key. Make later changes on each control plane.

## Settings
`

func TestReference(t *testing.T) {
	var b strings.Builder
	b.WriteString(referenceIntro)
	for _, s := range All() {
		fmt.Fprintf(&b, "\n### --%s\n\n%s.\n\n- Field ~%s~, variable ~%s~.", s.Flag, sentence(s.Usage), s.Field, s.Env())
		if s.Secret {
			fmt.Fprintf(&b, " From a file: ~--%s-file~, ~%sFile~ or ~%s_FILE~.", s.Flag, s.Field, s.Env())
		}
		var commands []string
		for i, name := range []string{"up", "server", "agent"} {
			if s.AcceptedBy(1 << i) {
				commands = append(commands, name)
			}
		}
		fmt.Fprintf(&b, " Commands: %s.\n- Value: ~%s~, for example ~%s~. Default: %s.\n- %s%s\n",
			strings.Join(commands, ", "), s.Type, s.Example, cmp.Or(s.Default, "not set"), changeRule(s), scopeRule(s))
	}
	generated.Check(t, "../../../docs/settings.md", []byte(strings.ReplaceAll(b.String(), "~", "`")))
}

func sentence(s string) string {
	if first, _, _ := strings.Cut(s, " "); strings.Contains(first, ".") {
		return s // an API group
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

func changeRule(s *Setting) string {
	switch {
	case s.ReadBy == 0:
		return "Used only to join."
	case s.Change == Never:
		return "Cannot be changed after creation; " + s.Advice + "."
	case s.Change == WhenDown:
		return "A change requires ~skiff down~ first."
	}
	rule := "A change restarts the " + map[Process]string{ControlPlane: "control plane process.", Node: "node processes.", ControlPlane | Node: "control plane and node processes."}[s.ReadBy]
	if s.Required {
		rule += " An empty value keeps the saved one."
	}
	if s.Additive {
		rule += " The flag or variable adds to the list in the file."
	}
	return rule
}

func scopeRule(s *Setting) string {
	rule := map[Scope]string{ControlPlanes: " Inherited by control planes.", Cluster: " Inherited by all machines."}[s.Scope]
	if s.Uniform {
		rule += " Must be the same everywhere."
	}
	return rule
}
