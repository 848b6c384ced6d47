package check_test

import (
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
