package manual_test

import (
	"regexp"
	"strings"
	"testing"
)

// TestReadmeSaysHowToTest looks for the test command where machines look for it.
func TestReadmeSaysHowToTest(t *testing.T) {
	_, section, _ := strings.Cut(read(t, "README.md"), "\n## Test\n")
	section, _, _ = strings.Cut(section, "\n## ")
	if !strings.Contains(section, "```sh\nmake test\n```") {
		t.Errorf("the section Test of README.md has no block with make test:\n%s", section)
	}
}

var testName = regexp.MustCompile("`(Test\\w+)`")

// Every test that CONTRIBUTING.md lists for a failure exists.
func TestBoundsAreHeldByTests(t *testing.T) {
	named := map[string]bool{}
	for _, m := range testName.FindAllStringSubmatch(read(t, "CONTRIBUTING.md"), -1) {
		named[m[1]] = true
	}
	if len(named) < 5 {
		t.Fatalf("only %d tests are named", len(named))
	}
	for _, file := range glob(t, "limiter/*_test.go", "server/*_test.go", "server/internal/*/*_test.go", "cluster/*_test.go", "cluster/*/*_test.go") {
		for _, m := range testFunc.FindAllStringSubmatch(read(t, file), -1) {
			delete(named, m[1])
		}
	}
	for name := range named {
		t.Errorf("CONTRIBUTING.md names %s, which no package has: if it was renamed, write its new name there", name)
	}
}

var testFunc = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
