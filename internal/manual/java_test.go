//go:build java

package manual_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// untilDenied asks until the key is denied, and prints each status but 503: the first calls of a new process may be slow.
const untilDenied = `
    public static void main(String[] args) throws InterruptedException {
        for (int status = 0; status != 429; ) {
            status = check("Bearer sk_live_abc");
            if (status != 503) System.out.print(status + " ");
        }
    }
}`

// TestJavaOfThePage runs the Java of code.md against a node, until its key has used up the units of a minute.
func TestJavaOfThePage(t *testing.T) {
	program := regexp.MustCompile("(?s)```java\n(.*?)}\n```").FindStringSubmatch(read(t, "docs/code.md"))[1]
	if lines := strings.Count(program, "\n") + 1; lines > 30 {
		t.Errorf("the program has %d lines", lines)
	}
	program = strings.Replace(program, "127.0.0.1:7080", startNode(t), 1) + untilDenied
	file := filepath.Join(t.TempDir(), "Limiter.java")
	if err := os.WriteFile(file, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "java", file).CombinedOutput()
	if err != nil || !strings.HasPrefix(string(out), "200 ") || !strings.HasSuffix(string(out), " 429 ") {
		t.Errorf("%v, %s", err, out)
	}
}
