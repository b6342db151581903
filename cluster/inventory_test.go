package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"testing"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

func TestFindByName(t *testing.T) {
	v, other := inventory{t.TempDir(), t.TempDir()}, t.TempDir()
	for i, at := range [][2]string{{"a", v.home + "/a"}, {"a", other + "/1"}, {"b", other + "/2"}, {"b", other + "/2"}, {"c", other + "/3"}, {"c", other + "/4"}} {
		c := baseConfig()
		c.Name = at[0]
		if err := errors.Join(c.Save(at[1]), os.Symlink(at[1], fmt.Sprint(v.registered, "/", i))); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Symlink(other+"/gone", v.registered+"/gone"), os.Mkdir(v.home+"/damaged", 0o700), os.WriteFile(v.home+"/damaged/cluster.json", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"a": v.home + "/a", "b": other + "/2", "c": "", "new": v.home + "/new"} {
		if got, err := v.find(name); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
	}
	if all, err := v.list(); err != nil || len(all) != 6 || all[0].State != StateUnknown || all[1].State != StateStopped {
		t.Errorf("list: %+v, %v", all, err)
	}
}

func TestHostPortNeverForwardsToItself(t *testing.T) {
	c := baseConfig()
	c.Ports = []config.PortMapping{{HostPort: 80, NodePort: 80}, {HostPort: 443, NodePort: 443, Listen: c.NodeIPs[0]}}
	if got := c.PortMappings(slog.Default()); len(got) != 1 || got[0].Listen.String() != "127.0.0.1:80" {
		t.Errorf("got %#v", got)
	}
}
