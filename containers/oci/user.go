package oci

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/skiff-k8s/skiff/internal/fstree"
)

const (
	maxDatabase = 10 << 20
	maxGroups   = 65536 // NGROUPS_MAX
)

// database is an image's /etc/passwd or /etc/group: lines of fields.
type database []byte

// readDatabase reads a file of the root file system, resolving links within it.
// A missing file is an empty database, and so is anything but a regular file.
func readDatabase(rootfs, name string) (database, error) {
	data, err := fstree.ReadFile(rootfs, name, maxDatabase)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) || errors.Is(err, fstree.ErrNotRegular) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the container's user database: %w", err)
	}
	return data, nil
}

// entry is a line of a database. Fields that the line omits are empty.
type entry [7]string

func (d database) entries(yield func(entry) bool) {
	for line := range strings.Lines(string(d)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		var e entry
		for i := range e {
			e[i], line, _ = strings.Cut(line, ":")
		}
		if !yield(e) {
			return
		}
	}
}

// find returns the first entry for key. A number matches only an ID (third field), never a name:
// the kubelet has checked that number, and the image must not map it to another one.
func (d database) find(key string) (entry, bool) {
	want, err := strconv.ParseInt(key, 10, 64)
	named := errors.Is(err, strconv.ErrSyntax)
	for e := range d.entries {
		if named {
			if e[0] == key {
				return e, true
			}
		} else if got, err := id(e[2]); err == nil && int64(got) == want {
			return e, true
		}
	}
	return entry{}, false
}

// resolveUser decides who the container's process is: the security context's
// user and group, else the image's, looked up in the image's databases.
func resolveUser(rootfs string, sec *runtimeapi.LinuxContainerSecurityContext, imageUser string) (specs.User, error) {
	name, group, _ := strings.Cut(imageUser, ":")
	switch {
	case sec.GetRunAsUser() != nil:
		name, group = strconv.FormatInt(sec.GetRunAsUser().GetValue(), 10), ""
	case sec.GetRunAsUsername() != "":
		name, group = sec.GetRunAsUsername(), ""
	}
	if g := sec.GetRunAsGroup(); g != nil {
		if sec.GetRunAsUser() == nil && sec.GetRunAsUsername() == "" {
			return specs.User{}, errField("securityContext.runAsGroup", "CRI requires runAsUser or runAsUsername with it")
		}
		group = strconv.FormatInt(g.GetValue(), 10)
	}
	passwd, err := readDatabase(rootfs, "etc/passwd")
	if err != nil {
		return specs.User{}, err
	}
	groups, err := readDatabase(rootfs, "etc/group")
	if err != nil {
		return specs.User{}, err
	}
	out := specs.User{}
	login := ""
	if name == "" {
		name = "0"
	}
	if entry, ok := passwd.find(name); ok {
		login = entry[0]
		if out.UID, err = id(entry[2]); err == nil {
			out.GID, err = id(entry[3])
		}
		if err != nil {
			return specs.User{}, fmt.Errorf("user %q in the image's /etc/passwd: %w", name, err)
		}
	} else if out.UID, err = id(name); err != nil {
		return specs.User{}, fmt.Errorf("user %q: not a valid ID and not in the image's /etc/passwd", name)
	}
	if group != "" {
		if entry, ok := groups.find(group); ok {
			group = entry[2]
		}
		if out.GID, err = id(group); err != nil {
			return specs.User{}, fmt.Errorf("group %.64q: not a valid ID and not in the image's /etc/group", group)
		}
	}
	// The primary group is listed too, else a set-gid program could shed it
	// (CVE-2022-36109).
	out.AdditionalGids = []uint32{out.GID}
	seen := map[uint32]bool{out.GID: true}
	add := func(g uint32) {
		if !seen[g] && len(seen) <= maxGroups {
			seen[g] = true
			out.AdditionalGids = append(out.AdditionalGids, g)
		}
	}
	if sec.GetSupplementalGroupsPolicy() == runtimeapi.SupplementalGroupsPolicy_Merge && login != "" {
		for g := range groups.entries {
			n, err := id(g[2])
			for member := range strings.SplitSeq(g[3], ",") {
				if err == nil && member == login {
					add(n)
				}
			}
		}
	}
	for _, g := range sec.GetSupplementalGroups() {
		if g < 0 || g >= math.MaxUint32 {
			return specs.User{}, errField("securityContext.supplementalGroups", "%d is out of range", g)
		}
		add(uint32(g))
	}
	if len(seen) > maxGroups {
		return specs.User{}, fmt.Errorf("user %q exceeds the limit of %d groups", name, maxGroups)
	}
	return out, nil
}

var errInvalidID = errors.New("invalid user or group ID")

// id parses a user or group ID. To the kernel, the largest value means "leave unchanged".
func id(s string) (uint32, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 || n >= math.MaxUint32 {
		return 0, errInvalidID
	}
	return uint32(n), nil
}

// setHome gives the process a HOME unless it has one. Otherwise libcontainer would read the
// container's /etc/passwd at the start and at every exec, without a limit and even from a FIFO.
func setHome(spec *specs.Spec) error {
	p := spec.Process
	p.Env = slices.DeleteFunc(p.Env, func(kv string) bool { return kv == "HOME=" })
	if slices.ContainsFunc(p.Env, func(kv string) bool { return strings.HasPrefix(kv, "HOME=") }) {
		return nil
	}
	root, name := spec.Root.Path, "etc/passwd"
	for _, m := range spec.Mounts {
		switch filepath.Clean(m.Destination) {
		case "/etc":
			root, name = m.Source, "passwd"
		case "/etc/passwd":
			root, name = filepath.Split(m.Source)
		}
	}
	passwd, err := readDatabase(root, name)
	if err != nil {
		return err
	}
	home := "/"
	if e, _ := passwd.find(strconv.FormatUint(uint64(p.User.UID), 10)); e[5] != "" && len(e[5]) < unix.PathMax {
		home = e[5]
	}
	p.Env = append(p.Env, "HOME="+home)
	return nil
}
