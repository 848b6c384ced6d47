package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/overten/sluice"

// contributorPages describe the source code, so they promise nothing to users' programs.
var contributorPages = []string{"CHANGELOG.md", "CONTRIBUTING.md", "docs/design.md", "bench/README.md"}

// userDocs returns the text of each Markdown page for users in the source tree dir, by its path.
func userDocs(dir string) (map[string]string, error) {
	pages, files := make(map[string]string), os.DirFS(dir)
	err := fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" || strings.Contains(name, "/testdata/") || slices.Contains(contributorPages, name) {
			return err
		}
		text, err := fs.ReadFile(files, name)
		pages[name] = string(text)
		return err
	})
	return pages, err
}

var goLink = regexp.MustCompile(`\]\(([^():]+\.go)\)`)

// linkedGoFiles returns the paths of the Go files that the pages link to, sorted.
func linkedGoFiles(pages map[string]string) (files []string) {
	for page, text := range pages {
		for _, link := range submatches(goLink, text) {
			files = append(files, path.Join(path.Dir(page), link))
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// submatches returns the first group of each match.
func submatches(pattern *regexp.Regexp, text string) (groups []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		groups = append(groups, match[1])
	}
	return groups
}
