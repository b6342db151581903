package oci

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/prototext"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func rootWith(t *testing.T, passwd, group string) string {
	t.Helper()
	dir := t.TempDir()
	must(t, os.Mkdir(dir+"/etc", 0o755), os.WriteFile(dir+"/etc/passwd", []byte(passwd), 0o644), os.WriteFile(dir+"/etc/group", []byte(group), 0o644))
	return dir
}

// FuzzIdentity checks that nothing in an image changes the IDs that the kubelet asks for.
func FuzzIdentity(f *testing.F) {
	f.Add("1000:x:0:0::/:/bin/sh", "2000:x:0:\nroot:x:0:1000", "0:0", int64(1000), int64(2000))
	f.Add("u:x:4294968296:0", "g:x:+5", "u:g", int64(1000), int64(5))
	f.Add("", "", "", int64(math.MaxUint32), int64(1))
	f.Add("-1:x:0:0\n4294967296:x:0:0", "", "", int64(1<<32), int64(-1))
	f.Fuzz(func(t *testing.T, passwd, group, imageUser string, uid, gid int64) {
		got, err := resolveUser(rootWith(t, passwd, group), &runtimeapi.LinuxContainerSecurityContext{
			RunAsUser: &runtimeapi.Int64Value{Value: uid}, RunAsGroup: &runtimeapi.Int64Value{Value: gid},
			SupplementalGroupsPolicy: runtimeapi.SupplementalGroupsPolicy_Strict,
		}, imageUser)
		if err == nil && (int64(got.UID) != uid || int64(got.GID) != gid || max(uid, gid) == math.MaxUint32 || !slices.Equal(got.AdditionalGids, []uint32{got.GID})) {
			t.Errorf("asked for %d:%d, got %+v", uid, gid, got)
		}
	})
}

func TestImageUserSpellings(t *testing.T) {
	root := rootWith(t, "+5:x:0:0\n005:x:0:0\n-1:x:0:0\n99999999999999999999:x:0:0\nmax:x:4294967295:1\nblank:x::\nu:x:6:7\r\n",
		"long:x:9:"+strings.Repeat("other,", 20_000)+"u\n")
	for user, want := range map[string]string{
		"+5": "5 [0]", "005": "5 [0]", "0:0": "0 [0]", ":8": "0 [8]", "u": "6 [7 9]", "6": "6 [7 9]",
		"-1": "", "4294967295": "", "99999999999999999999": "", "5:4294967295": "", "max": "", "blank": "",
	} {
		got, err := resolveUser(root, nil, user)
		if (err != nil) != (want == "") || err == nil && fmt.Sprint(got.UID, got.AdditionalGids) != want {
			t.Errorf("%s: %+v, %v; want %q", user, got, err, want)
		}
	}
	must(t, os.Truncate(root+"/etc/group", maxDatabase+1))
	if _, err := resolveUser(root, nil, "u"); err == nil || !strings.Contains(err.Error(), "etc/group exceeds") {
		t.Errorf("huge group file: %v", err)
	}
}

func TestFieldsTakeEffectOrAreRejected(t *testing.T) {
	root, other := rootWith(t, "root:x:0:0::/root:", ""), rootWith(t, "root:x:0:0::/other:", "")
	must(t, unix.Mkfifo(other+"/fifo", 0o600))
	build := func(config string) (*specs.Spec, error) {
		c := &runtimeapi.ContainerConfig{}
		must(t, prototext.Unmarshal([]byte(`command: "x" `+config), c))
		return Build(Input{Container: c, Image: &v1.ConfigFile{}, RootFS: root, Host: Host{SELinux: true, CgroupV2: true, Hostname: "node"}})
	}
	security := func(fields string) string { return "linux {security_context {" + fields + "}}" }
	for field, config := range map[string]string{
		"CDIDevices":           `CDI_devices {name: "a/b=c"}`,
		"mountOptions":         `mounts {readonly: true mount_options: "rw"}`,
		"seLinuxOptions":       security(`selinux_options {level: "s0"}`),
		"namespaceOptions.pid": security(`namespace_options {pid: 9}`),
		"usernsOptions":        security(`namespace_options {userns_options {mode: POD}}`),
		"seccompProfile":       security(`seccomp {profile_type: 9}`),
		"seccompProfilePath":   security(`seccomp_profile_path: "other"`),
		"not a regular file":   security(`seccomp_profile_path: "localhost/` + other + `/fifo"`),
	} {
		if _, err := build(config); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: %v", field, err)
		}
	}
	env := func(kv string) func(*specs.Spec) bool {
		return func(s *specs.Spec) bool { return slices.Contains(s.Process.Env, kv) }
	}
	for config, holds := range map[string]func(*specs.Spec) bool{
		``:                               env("HOSTNAME=node"),
		`envs {key: "HOME"}`:             env("HOME=/root"),
		`envs {key: "HOME" value: "/h"}`: env("HOME=/h"),
		`mounts {container_path: "/etc/passwd" host_path: "` + other + `/etc/passwd"}`: env("HOME=/other"),
		security(`seccomp_profile_path: "runtime/default"`):                            func(s *specs.Spec) bool { return s.Linux.Seccomp != nil },
		security(`capabilities {add_ambient_capabilities: "BPF"}`): func(s *specs.Spec) bool {
			return slices.Contains(s.Process.Capabilities.Permitted, "CAP_BPF")
		},
		security(`privileged: true`): func(s *specs.Spec) bool {
			return slices.ContainsFunc(s.Mounts, func(m specs.Mount) bool { return m.Destination == "/sys/fs/cgroup" && m.Type == "bind" })
		},
	} {
		if spec, err := build(config); err != nil || !holds(spec) {
			t.Errorf("%q has no effect: %v", config, err)
		}
	}
}
