//go:build databases && unix

package lookup_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

const exportPolicy = `
tiers:
  pro:
    windows: [{limit: 60, per: 1m}, {limit: 100000, per: calendar_month}]
    meters: {tokens: [{limit: 1000000000, per: calendar_month}]}
  trial: {windows: [{limit: 100, per: calendar_day}], meters: {tokens: none}}
`

// An exportRig runs a node with a data directory, and shell commands, in a temporary folder.
type exportRig struct {
	t   *testing.T
	dir string
	env []string
}

func (r *exportRig) command(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir, cmd.Env = r.dir, r.env
	return cmd
}

func (r *exportRig) run(script string) string {
	r.t.Helper()
	out, err := r.command(script).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (r *exportRig) write(name, content string) {
	if err := os.WriteFile(filepath.Join(r.dir, name), []byte(content), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r *exportRig) serve(secret string) (stop func()) {
	r.write("secret", secret)
	node := r.command("exec sluice serve --name a --policy policy.yaml --key-file secret --data-dir data --admin-token-file operators.tokens")
	if err := node.Start(); err != nil {
		r.t.Fatal(err)
	}
	stop = func() {
		_ = node.Process.Signal(syscall.SIGTERM)
		_ = node.Wait()
	}
	r.t.Cleanup(stop)
	testwait.NoError(r.t, "the node is healthy", func() error { return r.command("sluice status").Run() })
	return stop
}

// supportScript returns the first script under a heading of docs/support.md.
func supportScript(t *testing.T, heading string) string {
	_, script, _ := strings.Cut(read(t, "../../docs/support.md"), heading)
	_, script, _ = strings.Cut(script, "```sh\n")
	script, _, _ = strings.Cut(script, "```")
	return script
}

// The usage survives a change of the cluster secret, by the steps in docs/security.md.
func TestExportGuide(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	r := &exportRig{t, t.TempDir(), []string{
		"PATH=" + root + "/bin/clients:" + os.Getenv("PATH"), "SLUICE_HTTP=", "SLUICE_ADMIN_TOKEN_FILE=operators.tokens", "SLUICE_ADMIN=" + reserveAddress(t),
		"SLUICE_GRPC=127.0.0.1:0", "SLUICE_PEER=127.0.0.1:0", "SLUICE_GOSSIP=127.0.0.1:0",
	}}
	if err := os.Symlink(filepath.Join(root, "deploy"), filepath.Join(r.dir, "deploy")); err != nil {
		t.Fatal(err)
	}
	export := supportScript(t, "## Export usage")

	organizations := []string{`{"id": "a \"b\", c", "tier": "trial"}`, `{"id": "idle", "tier": "pro", "renews_on": 3}`}
	rows := []string{"organization,meter,period,used,tier,renews_on", `"a ""b"", c","requests","day",7,"trial",`}
	for i := range 1200 {
		day := 1 + i%28
		organizations = append(organizations, fmt.Sprintf(`{"id": "org_%d", "tier": "pro", "renews_on": %d}`, i, day))
		rows = append(rows, fmt.Sprintf(`"org_%d","requests","month",%d,"pro",%d`, i, 1+i, day), fmt.Sprintf(`"org_%d","tokens","month",1000000000,"pro",%d`, i, day))
	}
	r.write("policy.yaml", exportPolicy)
	r.write("operators.tokens", "the-token-of-the-operator\n")
	r.write("organizations.jsonl", strings.Join(organizations, "\n"))
	r.write("earlier.csv", strings.Join(rows, "\n"))
	wantExport := func() {
		t.Helper()
		if got := strings.Split(strings.TrimSpace(r.run(export+"cat usage.csv")), "\n"); !slices.Equal(got, rows) {
			t.Fatalf("%d rows, want %d. The first are %q", len(got), len(rows), got[:min(len(got), 4)])
		}
	}

	stop := r.serve("the secret that has leaked")
	r.run("sluice usage set --file earlier.csv")
	wantExport()
	above := r.run("mv organizations.jsonl table; psql() { cat table; }\n" + supportScript(t, "## Find everyone above 80%"))
	if strings.Count(above, "\n") != 1200 || !strings.HasPrefix(above, "org_0: 1000000000 of 1000000000 tokens\n") {
		t.Errorf("above 80%% are:\n%.300s", above)
	}
	stop()
	r.serve("the secret that replaces it")
	if out := r.run("sluice status -o json"); !strings.Contains(out, "secret_changed") {
		t.Errorf("the status is %s", out)
	}
	if out := r.run("sluice usage set --file usage.csv; sluice usage accept; sluice status"); !strings.Contains(out, "healthy: customers are not affected") {
		t.Errorf("the output is %s", out)
	}
	wantExport()

	for line, want := range map[string]string{`{"id": "org_1", "tier": "gold"}`: "org_1: tier: ", `{"id": "org_1"}`: "org_1: the tier is not known"} {
		r.write("organizations.jsonl", line+"\n"+strings.Join(organizations, "\n"))
		if out, err := r.command(export).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("with %s: %v, %s", line, err, out)
		}
		out, err := r.command("deploy/usage/above-80.sh <organizations.jsonl 2>&1 >warnings").Output()
		// sluice usage get prints a summary of its own first.
		reports := slices.DeleteFunc(slices.Collect(strings.Lines(string(out))), func(s string) bool { return strings.HasPrefix(s, "sluice: ") })
		if err == nil || len(reports) != 1 || !strings.HasPrefix(reports[0], want) || r.run("cat warnings") != above {
			t.Errorf("with %s, the script must report the error and still print the other warnings: %v, %.300s", line, err, out)
		}
	}
}
