//go:build java

package manual_test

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
	program := strings.TrimSuffix(read(t, "deploy/clients/Limiter.java"), "}\n")
	node := &url.URL{Scheme: "http", Host: startNode(t)}
	lossy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		httputil.NewSingleHostReverseProxy(node).ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}))
	defer lossy.Close()
	program = strings.Replace(program, "http://127.0.0.1:7080", lossy.URL+`", "`+node.String(), 1) + untilDenied
	file := filepath.Join(t.TempDir(), "Limiter.java")
	if err := os.WriteFile(file, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "java", file).CombinedOutput()
	const limit = 10
	allowed, failed := strings.Count(string(out), "200 "), strings.Count(string(out), "503 ")
	if err != nil || allowed == 0 || allowed > limit || allowed+failed < limit || !strings.HasSuffix(string(out), " 429 ") {
		t.Errorf("%v, %s", err, out)
	}
}
