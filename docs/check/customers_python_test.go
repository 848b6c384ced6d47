//go:build python

package check_test

import (
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// TestPythonServesTheLookup runs the SQLite example with the policy of its README, and changes a customer.
func TestPythonServesTheLookup(t *testing.T) {
	page, dir := read(t, "deploy/lookup/README.md"), t.TempDir()
	if lines := strings.Count(read(t, "deploy/lookup/app.py"), "\n"); lines >= 70 {
		t.Errorf("the example has %d lines", lines)
	}
	database, token, policyFile := filepath.Join(dir, "customers.db"), filepath.Join(dir, "lookup.token"), filepath.Join(dir, "policy.yaml")
	runSQL(t, database, read(t, "deploy/lookup/schema.sql"))
	port := freePort(t)
	policy := regexp.MustCompile("(?s)```yaml\n(.*?) *```").FindStringSubmatch(page)[1]
	policy = strings.NewReplacer(":8000", ":"+port, "ttl: 5s", "ttl: 1s").Replace(policy)
	for path, text := range map[string]string{token: "0123456789abcdef\n", policyFile: policy} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	app := exec.CommandContext(t.Context(), "python3", root+"deploy/lookup/app.py", database, token, port)
	if err := app.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = app.Wait() })
	node := startNode(t, func(c *server.Config) { c.PolicyFile = policyFile })

	statements := []string{
		fmt.Sprintf(`INSERT INTO organizations (id, name, tier) VALUES ('org_17', 'Acme', 'free');
			INSERT INTO api_keys (sha256, organization_id) VALUES ('%x', 'org_17')`, sha256.Sum256([]byte("sk_live_first"))),
		"UPDATE organizations SET tier = 'pro'",
		"UPDATE organizations SET status = 'suspended'",
		"UPDATE api_keys SET status = 'revoked'",
	}
	for i, want := range []string{"401", "200 10", "200 60", "403", "401"} {
		if i > 0 {
			runSQL(t, database, statements[i-1])
		}
		testwait.NoError(t, "the statement takes effect", func() error {
			status, limit := call(t, http.MethodGet, "http://"+node+"/v1/auth", "sk_live_first")
			if status == http.StatusTooManyRequests && want == "200 60" { // polling has used it up
				status = http.StatusOK
			}
			if got := fmt.Sprint(status, " ", limit); !strings.HasPrefix(got, want) {
				return fmt.Errorf("step %d: got %s, want %s", i, got, want)
			}
			return nil
		})
	}
	if status, _ := call(t, http.MethodPost, "http://127.0.0.1:"+port, "another-token"); status != http.StatusUnauthorized {
		t.Errorf("the example responds to a wrong token with %d", status)
	}
}

func runSQL(t *testing.T, database, script string) {
	t.Helper()
	program := "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript(sys.argv[2])"
	if out, err := exec.CommandContext(t.Context(), "python3", "-c", program, database, script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// freePort returns a port below the range from which the system assigns ports, so that no other test
// gets it before the caller uses it.
func freePort(t *testing.T) string {
	for port := 10_001; port < 10_100; port++ {
		if lis, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			lis.Close()
			return fmt.Sprint(port)
		}
	}
	t.Fatal("no port from 10001 to 10099 is free")
	return ""
}

func call(t *testing.T, method, url, bearer string) (status int, limit string) {
	req, _ := http.NewRequestWithContext(t.Context(), method, url, nil)
	req.Header.Set("Authorization", "Bearer "+bearer)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return resp.StatusCode, resp.Header.Get("X-RateLimit-Limit")
}
