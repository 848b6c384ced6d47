//go:build java

package check_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// untilDenied asks until the key is denied, and prints each status. That may be 503, as the first calls of a new process are slow.
const untilDenied = `
    public static void main(String[] args) throws InterruptedException {
        for (int status = 0; status != 429; ) {
            status = check("Bearer sk_live_abc");
            System.out.print(status + " ");
        }
    }
}`

// TestJavaExample runs Limiter.java against a node, until its key has used up the units of a minute.
// The first try of each request is counted, and its response is lost.
func TestJavaExample(t *testing.T) {
	node := &url.URL{Scheme: "http", Host: startNode(t)}
	lossy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		httputil.NewSingleHostReverseProxy(node).ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}))
	defer lossy.Close()
	out := runJava(t, untilDenied, lossy.URL, node.String())
	const limit = 10
	allowed, failed := strings.Count(out, "200 "), strings.Count(out, "503 ")
	if allowed == 0 || allowed > limit || allowed+failed < limit || !strings.HasSuffix(out, " 429 ") {
		t.Error(out)
	}
}

// withBadHeaders prints the status for each header that is missing or can't be sent.
const withBadHeaders = `
    public static void main(String[] args) throws InterruptedException {
        String[] headers = {
            null, "", "Bearer a\nb", "Bearer a\0", "Bearer \u00e9", "Bearer \u20ac", "Bearer " + "a".repeat(1 << 20),
        };
        for (String header : headers) {
            System.out.print(check(header) + " ");
        }
    }
}`

// The node drops every connection, so a header that is sent gets 503, with which users may fail open.
func TestJavaExampleRejectsBadHeaders(t *testing.T) {
	broken := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer broken.Close()
	if got, want := runJava(t, withBadHeaders, broken.URL), strings.Repeat("401 ", 7); got != want {
		t.Errorf("the statuses are %q, want %q", got, want)
	}
}

// runJava runs Limiter.java with this main method and these nodes, and returns its output.
func runJava(t *testing.T, main string, nodes ...string) string {
	t.Helper()
	program := strings.TrimSuffix(read(t, "deploy/clients/Limiter.java"), "}\n")
	program = strings.Replace(program, "http://127.0.0.1:7080", strings.Join(nodes, `", "`), 1) + main
	file := filepath.Join(t.TempDir(), "Limiter.java")
	if err := os.WriteFile(file, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "java", file).CombinedOutput()
	if err != nil {
		t.Fatalf("%v, %s", err, out)
	}
	return string(out)
}
