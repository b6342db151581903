package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// TestUpgradeFromRelease has the last release create and populate a cluster from a cluster file. The new
// binary must take over its data directory and running containers, restart it, and restore its snapshot.
func TestUpgradeFromRelease(t *testing.T) {
	current, _ := binaries(t)
	release := os.Getenv("SKIFF_RELEASE_BIN")
	if release == "" {
		t.Skip("SKIFF_RELEASE_BIN is not set; make e2e builds the last release from git history")
	}
	const file = "testdata/release/cluster.yaml"
	installed := filepath.Join(t.TempDir(), "skiff")
	install := func(binary string) {
		if err := errors.Join(os.RemoveAll(installed), os.Symlink(binary, installed)); err != nil {
			t.Fatal(err)
		}
	}
	install(release)
	t.Setenv("SKIFF_BIN", installed)
	c := upFrom(t, "upgrade", func(string) {}, "-f", file)
	skiff := func(args ...string) {
		t.Helper()
		if out, err := run(c.skiff, append(args, "--data-dir", c.dir)...); err != nil {
			t.Fatalf("skiff %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	c.loadShell(t)
	c.k(t, "apply", "-f", "testdata/crd.yaml", "-f", "testdata/release/objects.yaml")
	c.k(t, "wait", "--for=condition=Established", "-f", "testdata/crd.yaml")
	c.k(t, "apply", "--server-side", "-f", "testdata/boat.yaml")
	c.k(t, "wait", "--for=create", "deployment/web", "--timeout=120s")
	c.k(t, "rollout", "status", "deployment/web", "--timeout=180s")
	c.k(t, "rollout", "status", "statefulset/db", "--timeout=180s")
	c.k(t, "exec", "db-0", "--", "sh", "-c", "echo claim > /data/file; echo scratch > /scratch/file")
	token := strings.TrimSpace(c.k(t, "create", "token", "reader"))
	containers := func() string {
		return c.k(t, "get", "pods", "-l", "app in (web,db)", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID} {.items[*].status.podIP}")
	}
	running, stored := containers(), c.storedObjects(t)
	snapshot := filepath.Join(t.TempDir(), "snapshot.db")
	skiff("etcd", "snapshot", "save", snapshot)

	check := func(stage string) {
		t.Helper()
		eventually(t, 2*time.Minute, stage+": a pod should read its volumes and reach a Service by name", func() error {
			out, err := c.try("exec", "db-0", "--", "sh", "-c", `cat /data/file /secret/a && printf 'GET /healthz HTTP/1.0\r\n\r\n' | busybox nc -w 2 web 80 | busybox grep -q '200 OK'`)
			if err == nil && out != "claim\nb" {
				err = fmt.Errorf("read %q", out)
			}
			return err
		})
		now := c.storedObjects(t)
		for name, before := range stored {
			if !reflect.DeepEqual(now[name], before) {
				t.Errorf("%s: %s changed:\n%s\nwas:\n%s", stage, name, now[name], before)
			}
		}
		review := filepath.Join(t.TempDir(), "review.json")
		if err := os.WriteFile(review, fmt.Appendf(nil, `{"apiVersion":"authentication.k8s.io/v1","kind":"TokenReview","spec":{"token":%q}}`, token), 0o600); err != nil {
			t.Fatal(err)
		}
		if user := c.k(t, "create", "-f", review, "-o", "jsonpath={.status.user.username}"); user != "system:serviceaccount:default:reader" {
			t.Errorf("%s: the release's token authenticates as %q", stage, user)
		}
	}

	for _, role := range []string{"node", "control-plane"} {
		c.kill(t, role)
		if _, err := run("flock", filepath.Join(c.dir, "run", role+".lock"), "true"); err != nil {
			t.Fatal(err)
		}
	}
	install(current)
	c.up(t, "-f", file)
	check("after the upgrade")
	c.k(t, "run", "later", "--image=test.local/shell:v1", "--restart=Never", "--command", "--", "sh", "-c", "exit 0")
	c.k(t, "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/later", "--timeout=120s")
	if now := containers(); now != running {
		t.Errorf("the running containers were not adopted:\n%s\nwere:\n%s", now, running)
	}
	if out := c.k(t, "exec", "db-0", "--", "cat", "/scratch/file") + c.k(t, "logs", "db-0"); out != "scratch\nstarted\n" {
		t.Errorf("the adopted container's emptyDir and log read %q", out)
	}

	skiff("down")
	skiff("etcd", "snapshot", "restore", snapshot)
	c.up(t)
	check("after restoring the release's snapshot")
	if out := c.k(t, "get", "pod", "later", "--ignore-not-found"); out != "" {
		t.Errorf("a pod created after the snapshot survived the restore:\n%s", out)
	}
}

// storedObjects returns the fields of the test's objects, without status and metadata, by kind, name and UID.
func (c *cluster) storedObjects(t *testing.T) map[string]map[string]json.RawMessage {
	t.Helper()
	const kinds = "deployments,replicasets,statefulsets,controllerrevisions,cronjobs,pods,services,configmaps,secrets,serviceaccounts," +
		"roles,rolebindings,networkpolicies,poddisruptionbudgets,persistentvolumeclaims,persistentvolumes,namespaces,customresourcedefinitions,boats"
	var list struct{ Items []map[string]json.RawMessage }
	if err := json.Unmarshal([]byte(c.k(t, "get", kinds, "-o", "json")), &list); err != nil || len(list.Items) < strings.Count(kinds, ",") {
		t.Fatalf("listed %d objects: %v", len(list.Items), err)
	}
	objects := map[string]map[string]json.RawMessage{}
	for _, item := range list.Items {
		var id struct{ Name, UID string }
		if err := json.Unmarshal(item["metadata"], &id); err != nil {
			t.Fatal(err)
		}
		delete(item, "metadata")
		delete(item, "status")
		objects[fmt.Sprintf("%s %s %s", item["kind"], id.Name, id.UID)] = item
	}
	return objects
}
