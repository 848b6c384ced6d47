package admission

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func read(t *testing.T, pattern string) string {
	t.Helper()
	paths, _ := filepath.Glob(pattern)
	var all strings.Builder
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}

func TestThePackageCommentNamesTestsThatExist(t *testing.T) {
	var tests string
	for _, dir := range []string{".", "triage", "turns", "../..", "../../../cluster"} {
		tests += read(t, dir+"/*_test.go")
	}
	for _, name := range regexp.MustCompile(`Test[A-Z]\w+`).FindAllString(read(t, "doc.go"), -1) {
		if !strings.Contains(tests, "func "+name+"(") {
			t.Errorf("doc.go names %s, which doesn't exist", name)
		}
	}
}

func TestEveryCauseIsExplained(t *testing.T) {
	comment := read(t, "doc.go")
	_, help, _ := strings.Cut(read(t, "../../../docs/reference/metrics.md"), "\n- `sluice_admission_rejections_total{")
	help, _, _ = strings.Cut(help, "\n")
	for cause := Admitted + 1; cause < Outcomes; cause++ {
		if !strings.Contains(comment, " "+cause.String()) || !strings.Contains(help, "`"+cause.String()+"`") {
			t.Errorf("doc.go or the help of sluice_admission_rejections_total lacks the cause %q", cause)
		}
	}
}
