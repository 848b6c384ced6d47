// Package check_test checks the manual against the code: it replays the examples, compares lists
// of fields and messages with the program, and follows every link.
package check_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../"

// read returns a file's text. The path starts at the root of the repository.
func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(root + file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// glob returns the files that match the patterns. Each pattern must match something.
func glob(t *testing.T, patterns ...string) (files []string) {
	t.Helper()
	for _, pattern := range patterns {
		matches, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || len(matches) == 0 {
			t.Fatalf("%s matches no file: %v", pattern, err)
		}
		files = append(files, matches...)
	}
	return files
}

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	notInSlug = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// links returns the targets of a page's relative links, as paths from the root with their anchors.
func links(t *testing.T, page string) (targets []string) {
	t.Helper()
	for _, target := range submatches(`\]\(([^)\s]+)\)`, read(t, page)) {
		switch {
		case strings.HasPrefix(target, "#"):
			targets = append(targets, page+target)
		case !strings.Contains(target, "://"):
			targets = append(targets, path.Join(path.Dir(page), target))
		}
	}
	return targets
}

// anchorsOf returns the names of the headings and HTML anchors in the text.
func anchorsOf(text string) []string {
	names := submatches(`<a name="([^"]*)">`, text)
	for _, heading := range submatches(`(?m)^#+ (.+)$`, codeBlock.ReplaceAllString(text, "")) {
		names = append(names, strings.ReplaceAll(notInSlug.ReplaceAllString(strings.ToLower(heading), ""), " ", "-"))
	}
	return names
}

func TestLinksLeadSomewhere(t *testing.T) {
	anchors := map[string][]string{} // by file
	hasAnchor := func(file, anchor string) bool {
		if anchors[file] == nil {
			anchors[file] = anchorsOf(read(t, file))
		}
		return slices.Contains(anchors[file], anchor)
	}
	for _, page := range glob(t, "*.md", "docs/*.md", "docs/*/*.md", "bench/*.md", "deploy/*/*.md", "client/*.md", "clients/*/*.md") {
		for _, target := range links(t, page) {
			file, anchor, _ := strings.Cut(target, "#")
			if _, err := os.Stat(root + file); err != nil {
				t.Errorf("%s links to %s, which doesn't exist", page, file)
			} else if anchor != "" && !hasAnchor(file, anchor) {
				t.Errorf("%s links to %s, which has no such heading", page, target)
			}
		}
	}
}

func TestReadmeLinksToEveryPage(t *testing.T) {
	linked := links(t, "README.md")
	for _, page := range glob(t, "docs/*.md", "docs/*/*.md") {
		if !slices.Contains(linked, page) && page != "docs/README.md" {
			t.Errorf("add %s to the index in README.md", page)
		}
	}
}

// Alerts, error messages, comments and sample files of released versions send their readers to these places.
func TestLinksOfReleasesStillLeadSomewhere(t *testing.T) {
	for target := range strings.FieldsSeq(read(t, "docs/check/testdata/released-links.txt")) {
		file, anchor, _ := strings.Cut(target, "#")
		text, err := os.ReadFile(root + file)
		if err != nil || anchor != "" && !slices.Contains(anchorsOf(string(text)), anchor) {
			t.Errorf("a release links to %s: keep it, at least with a link to its new place", target)
		}
	}
}
