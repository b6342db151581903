package snapshot

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// parseLayers reads layers separated by "|", with entries such as "dir/", "file", "symlink>target"
// and "hardlink=target". A file contains the number of its layer, and "@" stands for outside.
func parseLayers(t *testing.T, script, outside string) [][]byte {
	t.Helper()
	var layers [][]byte
	for i, layer := range strings.Split(script, "|") {
		var entries []entry
		for _, word := range strings.Fields(layer) {
			e := entry{name: word, content: fmt.Sprint(i), xattr: "image"}
			if name, target, ok := strings.Cut(word, ">"); ok {
				e = entry{name: name, link: target, kind: tar.TypeSymlink}
			} else if name, target, ok := strings.Cut(word, "="); ok {
				e = entry{name: name, link: target, kind: tar.TypeLink}
			} else if strings.HasSuffix(word, "/") {
				e = entry{name: word, kind: tar.TypeDir, mode: 0o755, xattr: "image"}
			}
			e.name, e.link = strings.ReplaceAll(e.name, "@", outside), strings.ReplaceAll(e.link, "@", outside)
			entries = append(entries, e)
		}
		layers = append(layers, archive(t, entries...))
	}
	return layers
}

// unpackLayers returns the directories of the layers, nearest first, up to the first that fails.
func unpackLayers(t *testing.T, dir string, layers [][]byte) ([]string, error) {
	t.Helper()
	var dirs []string
	for i, layer := range layers {
		dirs = slices.Insert(dirs, 0, filepath.Join(dir, fmt.Sprint(i)))
		must(t, os.Mkdir(dirs[0], 0o755))
		if _, err := extract(bytes.NewReader(layer), dirs[0], dirs[1:]); err != nil {
			return dirs, err
		}
	}
	return dirs, nil
}

func eachFile(t *testing.T, root string, visit func(path string, st unix.Stat_t)) {
	t.Helper()
	must(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err = errors.Join(err, unix.Lstat(path, &st)); err == nil {
			visit(path, st)
		}
		return err
	}))
}

func TestMergedLayers(t *testing.T) {
	needRoot(t)
	for name, tc := range map[string]struct{ script, want string }{
		"whiteout after own file":         {"f | f .wh.f", "f:1"},
		"whiteout before own file":        {"f | .wh.f f", "f:1"},
		"whiteout after own directory":    {"d/old | d/new .wh.d", "d/new:1"},
		"whiteout before implied parent":  {"d/old | .wh.d d/new", "d/new:1"},
		"opaque after own files":          {"d/old d/s/old | d/s/new d/.wh..wh..opq", "d/s/new:1"},
		"whiteout below a replaced dir":   {"d/old | d d/.wh.old d/.wh..wh..opq", "d:1"},
		"whiteout of a missing file":      {"f | d/ d/.wh.none", "f:0"},
		"link hidden by opaque parent":    {"e/ d/l>/e | d/.wh..wh..opq | d/l/f", "d/l/f:2"},
		"link replaced by a directory":    {"e/ l>e | l/a l/ l/b", "e/a:1 l/b:1"},
		"dots after a link":               {"a/b/ l>a/b m>l/.. | m/f", "a/f:1"},
		"hard link to itself":             {"f f=f", "f:0"},
		"hard link through a link":        {"d/f l>/d | h=l/f", "d/f:0 h:0"},
		"hard link to a deleted file":     {"d/f | .wh.d | h=d/f", "rejected"},
		"hard link below a replaced link": {"e/f d>e | d/ h=d/f", "rejected"},
		"file as a parent":                {"f f/g", "rejected"},
		"127 layers":                      {"a" + strings.Repeat("|", 126) + "z", "a:0 z:126"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			lower, err := unpackLayers(t, dir, parseLayers(t, tc.script, ""))
			if (err != nil) != (tc.want == "rejected") {
				t.Fatalf("error %v, want %s", err, tc.want)
			}
			if err != nil {
				return
			}
			merged := dir + "/merged"
			must(t, mountOverlay("/", lower, dir+"/with,separators:", merged))
			defer func() { must(t, Unmount(merged)) }()
			var got []string
			eachFile(t, merged, func(path string, st unix.Stat_t) {
				if st.Mode&unix.S_IFMT == unix.S_IFREG {
					got = append(got, path[len(merged)+1:]+":"+read(t, path))
				}
			})
			if strings.Join(got, " ") != tc.want {
				t.Errorf("got %v, want %s", got, tc.want)
			}
		})
	}
}

func TestDirectoryTimesSurviveLaterEntries(t *testing.T) {
	needRoot(t)
	dirs, err := unpackLayers(t, t.TempDir(), parseLayers(t, "./ d/ e/ d/f e/f d/s/f", ""))
	must(t, err)
	eachFile(t, dirs[0], func(path string, st unix.Stat_t) {
		if st.Mtim.Sec != 0 {
			t.Errorf("%s has time %d, the archive has 0", path, st.Mtim.Sec)
		}
	})
}

// fuzzWords are the entries that FuzzLayers combines. Few names make collisions likely, and no
// link can lead to anything but the test's own directory.
func fuzzWords() []string {
	var words []string
	for _, name := range []string{"a", "b", "a/b", "a/b/b", "a/marker", "a/link", "a/link/b", "b/marker"} {
		dir, base := filepath.Split(name)
		words = append(words, "|", "|", "|", dir+".wh."+base)
		for _, form := range strings.Split(" / /.wh..wh..opq >@ >@/marker >../outside >. >a >b =a =b =a/marker =a/link =@/marker =../outside/marker", " ") {
			words = append(words, name+form)
		}
	}
	return words
}

// FuzzLayers checks that no sequence of layers changes a directory outside the image, or takes
// content, metadata or link targets from it.
func FuzzLayers(f *testing.F) {
	words := fuzzWords()
	for _, script := range []string{
		"a>@ | a/ b=a/marker", "a>../outside | a/ b=a/link", "a>@ | a/ a/b/b", "a>@ | a/ a/link/b",
		"a/ a/b/ a>@", "a>@ | .wh.a | b=a/marker", "a>@ a/.wh.marker a/.wh..wh..opq a/b/", "a>@/marker b=a b a/",
	} {
		var seed []byte
		for _, word := range strings.Fields(script) {
			if !slices.Contains(words, word) {
				f.Fatalf("unknown entry %q", word)
			}
			seed = append(seed, byte(slices.Index(words, word)))
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, choices []byte) {
		needRoot(t)
		const owner, secret = 4711, "secret"
		dir := t.TempDir()
		outside := dir + "/outside"
		must(t, os.MkdirAll(outside+"/b", 0o700), os.WriteFile(outside+"/marker", []byte(secret), 0o600), os.Symlink(secret, outside+"/link"))
		eachFile(t, outside, func(path string, _ unix.Stat_t) { must(t, os.Lchown(path, owner, owner)) })
		describe := func() (state string) {
			eachFile(t, outside, func(path string, st unix.Stat_t) {
				xattrs, _ := unix.Llistxattr(path, nil)
				state += fmt.Sprintln(path, st.Mode, st.Uid, st.Nlink, st.Size, st.Mtim, st.Ctim, xattrs)
			})
			return state
		}
		before, script := describe(), ""
		for _, c := range choices[:min(len(choices), 48)] {
			script += " " + words[int(c)%len(words)]
		}
		layers, err := unpackLayers(t, dir, parseLayers(t, script, outside))
		t.Log(script, ":", err)
		if after := describe(); after != before {
			t.Errorf("the outside changed from\n%sto\n%s", before, after)
		}
		for _, layer := range layers {
			eachFile(t, layer, func(path string, st unix.Stat_t) {
				if st.Uid == owner || filepath.Base(path) == secret || st.Mode&unix.S_IFMT == unix.S_IFREG && read(t, path) == secret {
					t.Errorf("%s comes from outside", path)
				}
			})
		}
	})
}
