package docs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// page is the link targets and the heading anchors of a Markdown file.
type page struct{ links, anchors []string }

var (
	fence       = regexp.MustCompile("^\\s*(`{3,}|~{3,})")
	heading     = regexp.MustCompile(`^#{1,6} +(.*)`)
	codeSpan    = regexp.MustCompile("`[^`]*`")
	inlineLink  = regexp.MustCompile(`\]\(([^)\s]+)[^)]*\)`)
	definition  = regexp.MustCompile(`^\[[^\]]+\]: +(\S+)`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

// parse ignores code, and derives anchors from headings as GitHub does.
func parse(text string) page {
	var p page
	var open string
	for line := range strings.Lines(text) {
		if m := fence.FindStringSubmatch(line); m != nil {
			if open == "" {
				open = m[1]
			} else if strings.HasPrefix(m[1], open) {
				open = ""
			}
		}
		if open != "" {
			continue
		}
		if m := heading.FindStringSubmatch(line); m != nil {
			title := inlineLink.ReplaceAllString(strings.TrimSpace(m[1]), "")
			base := strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
			anchor := base
			for n := 1; slices.Contains(p.anchors, anchor); n++ {
				anchor = fmt.Sprintf("%s-%d", base, n)
			}
			p.anchors = append(p.anchors, anchor)
		}
		for _, link := range []*regexp.Regexp{inlineLink, definition} {
			for _, m := range link.FindAllStringSubmatch(codeSpan.ReplaceAllString(line, "code"), -1) {
				p.links = append(p.links, m[1])
			}
		}
	}
	return p
}

func TestParse(t *testing.T) {
	got := parse("# Use `skiff up`!\n## --token\n## --token\n## [See](a.md)\n" +
		"```sh\n# comment [x](fenced.md)\n~~~\n```\n`[x](code.md)` [`b`](b.md#c \"title\")\n[d]: d.md\n")
	if want := []string{"use-skiff-up", "--token", "--token-1", "see"}; !slices.Equal(got.anchors, want) {
		t.Errorf("anchors = %q, want %q", got.anchors, want)
	}
	if want := []string{"a.md", "b.md#c", "d.md"}; !slices.Equal(got.links, want) {
		t.Errorf("links = %q, want %q", got.links, want)
	}
}
