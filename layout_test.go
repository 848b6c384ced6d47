package sluice

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The image is built from the folders that .dockerignore lets through.
func TestImageHasEveryPackage(t *testing.T) {
	ignore, err := os.ReadFile(".dockerignore")
	if err != nil {
		t.Fatal(err)
	}
	deps, err := exec.Command("go", "list", "-deps", "./cmd/sluice").Output()
	if err != nil {
		t.Fatal(err)
	}
	copied := strings.Split(string(ignore), "\n")
	for dep := range strings.FieldsSeq(string(deps)) {
		if path, ours := strings.CutPrefix(dep, module); ours {
			folder, _, _ := strings.Cut(path, "/")
			if !slices.Contains(copied, "!"+folder) {
				t.Errorf("%s is not copied into the build of the image: add !%s", dep, folder)
			}
		}
	}
}

var packageComment = regexp.MustCompile(`(?m)^// (Package|Command) `)

// isDescribed reports whether a folder has a README or a package comment.
func isDescribed(t *testing.T, dir string) bool {
	t.Helper()
	files, _ := filepath.Glob(dir + "/*.go")
	_, err := os.Stat(dir + "/README.md")
	return err == nil || slices.ContainsFunc(files, func(name string) bool { return packageComment.MatchString(read(t, name)) })
}

// proto/README.md describes the folders of generated code, and a package's own internal needs no text.
func TestEveryFolderSaysWhatIsInIt(t *testing.T) {
	dirs := slices.Clone(outside)
	for _, dir := range readTree(t, os.DirFS(".")).packages() {
		for ; rank(dir) >= 0; dir = path.Dir(dir) {
			if !within(dir, "proto/sluice") && !strings.HasSuffix(dir, "/internal") && !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	for _, dir := range dirs {
		if !isDescribed(t, dir) {
			t.Errorf("%s needs a package comment or a README.md", dir)
		}
	}
}

// A tour is a section of a package comment. It names the package's own files without their folder,
// and other files by their path in the repository.
func TestToursNameFilesThatExist(t *testing.T) {
	for _, dir := range []string{"limiter", "cluster/internal/ring", "cluster/ownership", "server"} {
		_, tour, _ := strings.Cut(read(t, dir+"/doc.go"), "\n// # Code tour")
		tour, _, _ = strings.Cut(tour, "\n// # ")
		names := regexp.MustCompile(`[\w/]+\.go\b`).FindAllString(tour, -1)
		if len(names) < 3 {
			t.Errorf("the code tour in %s/doc.go names only %d files", dir, len(names))
		}
		for _, name := range names {
			if !strings.Contains(name, "/") {
				name = dir + "/" + name
			}
			if _, err := os.Stat(name); err != nil {
				t.Errorf("%s/doc.go: %v", dir, err)
			}
		}
	}
}

func TestGuidesNamePathsThatExist(t *testing.T) {
	for _, guide := range []string{"CONTRIBUTING.md", "docs/design.md"} {
		for _, m := range regexp.MustCompile("`(\\w+/[\\w./*-]*)`").FindAllStringSubmatch(read(t, guide), -1) {
			name := strings.TrimSuffix(strings.TrimSuffix(m[1], "/COMMIT"), "/")
			if found, _ := fs.Glob(os.DirFS("."), name); found == nil && (rank(name) >= 0 || slices.Contains(outside, top(name))) {
				t.Errorf("%s names %s, which doesn't exist", guide, m[1])
			}
		}
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
