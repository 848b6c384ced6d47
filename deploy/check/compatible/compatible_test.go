package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// An edit changes a file of the released version, in each place where it has the old text.
type edit struct{ file, old, new string }

// edits break each thing once that users rely on, and add some that they don't have yet.
var edits = []edit{
	{"limiter/policy/policy.go", "func Default() *Policy", "func Default(...int) *Policy"},
	{"client/client.go", "\nfunc New(", "\nfunc Added() {}\n\nfunc New("},
	{"proto/sluice/v1/rate_limiter.proto", "bool explain = 4;", "string explain = 4;\n  // Added.\n  bool added = 400;"},
	{"cmd/sluice/serve.go", `"label", ""`, `"tag", ""`},
	{"cmd/sluice/serve.go", `"envoy-ratelimit", true`, `"envoy-ratelimit", false`},
	{"cmd/sluice/version.go", `StringVarP(&output, "output", "o"`, `StringVarP(&output, "output", ""`},
	{"limiter/policy/schema.go", `"max_body"`, `"largest_body"`},
	{"limiter/policy/schema.go", `"keys", "require_known_keys", `, `"keys", "require_known_keys", "added", `},
	{"cmd/sluice/internal/gateway/load.go", `"sync_ceiling"`, `"ceiling"`},
	{"server/admin/probes/probes.go", `"/livez"`, `"/alive"`},
	{"server/metrics/readings.go", `"sluice_members"`, `"sluice_nodes"`},
	{"server/metrics/collect.go", `[]string{"method", "code"}`, `[]string{"call", "code"}`},
	{"server/readings.go", `"uncopied"`, `"alone"`},
}

// reported is the report about the edits.
const reported = `
package limiter/policy: Default: changed from func() *Policy to func(...int) *Policy
proto/sluice/v1/rate_limiter.proto: Field "4" with name "explain" on message "CheckRequest" changed type from "bool" to "string".
sluice serve --envoy-ratelimit: is bool, by default "false"; it was bool, by default "true"
sluice serve --label: is gone; it was string, by default ""
sluice version -o: is gone; it was short for --output
policy file: tiers.max_body: is gone; it was a field
cmd/sluice/internal/demo/policy.yaml as policy file: is refused: line 9: tiers.free.max_body: unknown field; the fields here are windows, concurrent, largest_body, shadow; it was valid, with the fingerprint 2fca49503f88ff9b
docs/policy.yaml as policy file: is refused: line 23: tiers.free.max_body: unknown field; the fields here are windows, concurrent, largest_body, shadow; it was valid, with the fingerprint 3700e27d160a330b
gateway file: sync_ceiling: is gone; it was a field
docs/gateway.yaml as gateway file: is refused: line 22: policy: policy.yaml: line 23: tiers.free.max_body: unknown field; the fields here are windows, concurrent, largest_body, shadow; it was valid
--admin: GET /livez: is gone; it was a route
--http: GET /livez: is gone; it was a route
--grpc: envoy.service.ratelimit.v3.RateLimitService: is gone; it was a gRPC service
metric sluice_calls_total: is a counter with the labels [call code]; it was a counter with the labels [code method]
metric sluice_members: is gone; it was a gauge with the labels []
metric sluice_partitions{state="uncopied"}: is gone; it was a series
`

func TestEachKindOfBreakIsReported(t *testing.T) {
	ctx := t.Context()
	dir, err := extract(ctx, "../../..", "81ade0e")
	if err != nil {
		t.Fatal(err)
	}
	broken := filepath.Join(t.TempDir(), "broken")
	if err := os.CopyFS(broken, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	for _, e := range edits {
		path := filepath.Join(broken, e.file)
		text, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(text), e.old) {
			t.Fatalf("%s does not have %s: %v", e.file, e.old, err)
		}
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(string(text), e.old, e.new)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := compare(ctx, version{dir: dir, binary: filepath.Join(t.TempDir(), "sluice")}, version{dir: broken, binary: filepath.Join(t.TempDir(), "sluice")})
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(strings.TrimSpace(reported), "\n")
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("no break, but reported: %s", line)
		}
	}
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("not reported: %s", line)
		}
	}
}

func TestAMissingCommitIsNamedWithTheRemedy(t *testing.T) {
	_, err := extract(t.Context(), "../../..", "0123456789012345678901234567890123456789")
	if err == nil || !strings.Contains(err.Error(), "git fetch --unshallow") {
		t.Errorf("got %v", err)
	}
}
