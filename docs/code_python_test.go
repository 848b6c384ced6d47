//go:build python

package docs_test

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestPythonOfThePage runs the Python of code.md against a node, until its key has used up the ten units of a minute.
func TestPythonOfThePage(t *testing.T) {
	program := regexp.MustCompile("(?s)```python\n(.*?)```").FindStringSubmatch(read(t, "code.md"))[1]
	program = strings.Replace(program, "127.0.0.1:7080", startNode(t), 1)
	for i := range 11 {
		want := "do the work; "
		if i == 10 {
			want = "respond with 429, with Retry-After: "
		}
		out, err := exec.CommandContext(t.Context(), "python3", "-c", program).CombinedOutput()
		if err != nil || !strings.HasPrefix(string(out), want) {
			t.Fatalf("call %d: %v, %s, want %s", i+1, err, out, want)
		}
	}
}
