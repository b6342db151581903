package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestGettingStarted(t *testing.T) {
	runDocumented(t, shellBlocks(t, "docs/getting-started.md", ""),
		"Hello from skiff", "hello v1 on hello-", "\nworker ", `"hello" deleted`, "\nhello ")
}

func TestReadmeTour(t *testing.T) {
	runDocumented(t, "make up\n"+shellBlocks(t, "README.md", "## Tour\n")+"make down\n",
		"Hello from skiff", "rolled back", `service "hello" deleted`)
}

// shellBlocks joins the sh code blocks under a heading, or of the whole page if heading is empty.
func shellBlocks(t *testing.T, page, heading string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("../..", page))
	if err != nil {
		t.Fatal(err)
	}
	text := string(data)
	if heading != "" {
		_, text, _ = strings.Cut(text, heading)
		text, _, _ = strings.Cut(text, "\n## ")
	}
	var script strings.Builder
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(text, -1) {
		script.WriteString(block[1])
	}
	if script.Len() == 0 {
		t.Fatalf("%s has no sh block under %q", page, heading)
	}
	return script.String()
}

// documentedShell runs the script in $1, then removes its cluster even if the script failed or
// hung. make treats the host's packages and the binaries as up to date.
const documentedShell = `
[ -z "$(ls -A /var/lib/skiff)" ] || { echo "/var/lib/skiff is not isolated" >&2; exit 1; }
make() { command make -o build-host -o build "$@"; }
export -f make
timeout 10m bash -eux -o pipefail -c "$1"
status=$?
[ $status -eq 0 ] || tail -n 40 /var/lib/skiff/default/log/*.log >&2
[ ! -e /var/lib/skiff/default ] || bin/skiff down --purge || exit
exit $status
`

// runDocumented runs script with a private network and /var/lib/skiff, in a directory that looks
// like a built checkout. Its standard output must contain each of want, in order.
func runDocumented(t *testing.T, script string, want ...string) {
	t.Helper()
	skiff, kubectl := binaries(t)
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, target := range map[string]string{
		"bin/skiff": skiff, "bin/kubectl": kubectl,
		"Makefile": filepath.Join(root, "Makefile"), "containers": filepath.Join(root, "containers"),
	} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}

	var trace strings.Builder
	cmd := exec.Command(filepath.Join(root, ".ci/isolate"), "bash", "-c", documentedShell, "bash", script)
	cmd.Dir, cmd.Stderr = dir, &trace
	// An inherited SKIFF_DATA_DIR or KUBECONFIG would select a real cluster.
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + os.TempDir()}
	out, err := cmd.Output()
	t.Logf("output:\n%s\ncommands and errors:\n%s", out, &trace)
	if err != nil {
		t.Fatal(err)
	}
	rest := string(out)
	for _, text := range want {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			t.Fatalf("%q is missing from the output or out of order", text)
		}
	}
}
