// Package docs tests the links between documentation pages, and from Go code to them.
package docs

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const index = "docs/README.md"

var repository = os.DirFS("../..")

// sources returns the content of the repository's files with an extension, by path.
func sources(t *testing.T, ext string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case d.IsDir() && (d.Name()[0] == '.' || slices.Contains([]string{"bin", "dist", "testdata", "vendor"}, d.Name())):
			return fs.SkipDir
		case d.IsDir() || path.Ext(name) != ext:
			return nil
		}
		data, err := fs.ReadFile(repository, name)
		files[name] = string(data)
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d %s files: %v", len(files), ext, err)
	}
	return files
}

// resolve returns the file that a link in the file from refers to, or "" for an external link.
func resolve(tree fs.FS, from, link string) (string, error) {
	u, err := url.Parse(link)
	if err != nil || u.IsAbs() {
		return "", err
	}
	target := from
	if u.Path != "" {
		target = path.Join(path.Dir(from), u.Path)
	}
	if u.Fragment == "" || path.Ext(target) != ".md" {
		_, err := fs.Stat(tree, target)
		return target, err
	}
	data, err := fs.ReadFile(tree, target)
	if err == nil && !slices.Contains(parse(string(data)).anchors, u.Fragment) {
		err = fmt.Errorf("%s has no heading #%s", target, u.Fragment)
	}
	return target, err
}

func TestResolve(t *testing.T) {
	tree := fstest.MapFS{"a.md": {Data: []byte("# One\n")}, "sub/b.md": {Data: []byte("# Two\n")}}
	for link, valid := range map[string]bool{
		"../a.md": true, "../a.md#one": true, "#two": true, "https://example.com/c.md": true,
		"a.md": false, "../a.md#two": false, "#one": false, "../../a.md": false,
	} {
		if _, err := resolve(tree, "sub/b.md", link); (err == nil) != valid {
			t.Errorf("%s: error %v, want valid=%t", link, err, valid)
		}
	}
}

func TestLinksResolve(t *testing.T) {
	for name, text := range sources(t, ".md") {
		for _, link := range parse(text).links {
			if _, err := resolve(repository, name, link); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestPagesAreReachableFromIndex(t *testing.T) {
	unvisited := sources(t, ".md")
	for queue := []string{index}; len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		for _, link := range parse(unvisited[name]).links {
			if target, err := resolve(repository, name, link); err == nil {
				queue = append(queue, target)
			}
		}
		delete(unvisited, name)
	}
	for name := range unvisited {
		if strings.HasPrefix(name, "docs/") {
			t.Errorf("%s is not reachable from %s", name, index)
		}
	}
}

// Strings and comments are both checked. URLs match whole, so that resolve skips their paths.
func TestPagesNamedInGoFilesExist(t *testing.T) {
	mention := regexp.MustCompile(`(https?://[\w./-]+/)?\bdocs/[\w/.-]+\.md(#[\w-]+)?`)
	for name, text := range sources(t, ".go") {
		for line := range strings.Lines(text) {
			if !strings.Contains(line, ".md") {
				continue
			}
			for _, link := range mention.FindAllString(line, -1) {
				if _, err := resolve(repository, "README.md", link); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
		}
	}
}
