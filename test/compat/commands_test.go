package compat

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestCommandsAndFlags has the binary parse every released command and flag, hidden ones included. Each
// line of the record is a command, a tab and its arguments. --help keeps the command from running.
func TestCommandsAndFlags(t *testing.T) {
	binary := os.Getenv("SKIFF_BIN")
	if binary == "" {
		t.Skip("SKIFF_BIN is not set; run by make test")
	}
	flags := map[string][]string{}
	for _, line := range readLines(t, "testdata/commands.txt") {
		command, args, _ := strings.Cut(line, "\t")
		flags[command] = append(flags[command], strings.Fields(args)...)
	}
	for command, all := range flags {
		t.Run(command, func(t *testing.T) {
			help := func(args ...string) (string, error) {
				out, err := exec.Command(binary, slices.Concat(strings.Fields(command)[1:], []string{"--help"}, args)...).CombinedOutput()
				return string(out), err
			}
			if _, err := help("--no-such-flag"); err == nil {
				t.Fatal("an unknown flag is accepted, so this test would miss a removed one")
			}
			out, err := help()
			if err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			// For an unknown subcommand, cobra shows the parent's help.
			if !strings.Contains(out, "Usage:\n  "+command+" ") && !strings.Contains(out, "Usage:\n  "+command+"\n") {
				t.Fatalf("the command is missing:\n%s", out)
			}
			_, together := help(all...)
			for i, arg := range all {
				// Only in last place does a switch show that it needs no value. A flag that rejects the
				// placeholder 0 still exists.
				if together != nil || !strings.Contains(arg, "=") {
					if out, err := help(arg); err != nil && !strings.Contains(out, `invalid argument "0"`) {
						t.Errorf("%s: %v: %s", arg, err, out)
					}
				}
				if name, _, _ := strings.Cut(arg, "="); len(name) == 2 {
					if long, _, _ := strings.Cut(all[i-1], "="); strings.Contains(out, " "+name+", --") && !strings.Contains(out, name+", "+long+" ") {
						t.Errorf("%s is no longer short for %s", name, long)
					}
				}
			}
		})
	}
}
