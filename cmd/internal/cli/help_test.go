package cli

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/internal/generated"
)

func allCommands(cmd *cobra.Command) []*cobra.Command {
	out := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		out = append(out, allCommands(sub)...)
	}
	return out
}

func TestEveryCommandHasHelpAndAValidExample(t *testing.T) {
	unused := maps.Clone(help)
	for _, cmd := range allCommands(root()) {
		path := cmd.CommandPath()
		delete(unused, path)
		if cmd.Short == "" || cmd.Long == "" || !strings.Contains(cmd.Example, path) {
			t.Errorf("%s needs a summary, a description and an example", path)
		}
		if cmd.Parent() == cmd.Root() && cmd.GroupID == "" && cmd.Name() != "version" {
			t.Errorf("%s is in no group", path)
		}
		for line := range strings.Lines(strings.ReplaceAll(cmd.Example, "\\\n", "")) {
			words := strings.Fields(line)
			if len(words) == 0 || words[0] != "skiff" {
				continue
			}
			if i := slices.IndexFunc(words, func(w string) bool { return w == ">" || w == "|" }); i > 0 {
				words = words[:i]
			}
			found, args, err := root().Find(words[1:])
			if err == nil {
				err = errors.Join(found.ParseFlags(args), found.ValidateArgs(found.Flags().Args()))
			}
			if err != nil {
				t.Errorf("example %q: %v", line, err)
			}
		}
	}
	for path := range unused {
		t.Errorf("there is help for %q, which is not a command", path)
	}
}

func TestCLIReference(t *testing.T) {
	var b bytes.Buffer
	b.WriteString("# Command reference\n\nThis page is generated from the built-in help by `make docs`. See also the [settings reference](settings.md).\n\n| Command | Purpose |\n|---|---|\n")
	commands := allCommands(root())[1:]
	for _, c := range commands {
		fmt.Fprintf(&b, "| [`%s`](#%s) | %s |\n", c.CommandPath(), strings.ReplaceAll(c.CommandPath(), " ", "-"), c.Short)
	}
	for _, c := range commands {
		fmt.Fprintf(&b, "\n## %s\n\n`%s`\n\n%s\n\n```sh\n%s\n```\n", c.CommandPath(), c.UseLine(), c.Long, strings.ReplaceAll("\n"+c.Example, "\n  ", "\n")[1:])
		if flags := c.Flags().FlagUsages(); flags != "" {
			fmt.Fprintf(&b, "\n```text\n%s```\n", flags)
		}
	}
	generated.Check(t, "../../../docs/cli.md", b.Bytes())
}

func TestVariablesNeverRedirectANamedCluster(t *testing.T) {
	t.Setenv("SKIFF_DATA_DIR", "/data/production")
	for args, want := range map[string]string{"": "/data/production", "--name scratch": cluster.DefaultDir("scratch")} {
		var got target
		cmd := &cobra.Command{}
		got.flags(cmd)
		if err := errors.Join(cmd.ParseFlags(strings.Fields(args)), got.resolve(cmd)); err != nil || got.dir != want {
			t.Errorf("%q selects %s (%v), want %s", args, got.dir, err, want)
		}
	}
}
