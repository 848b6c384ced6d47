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
	{"customer/policy/policy.go", "func Default() *Policy", "func Default(...int) *Policy"},
	{"limiter/contract/task.go", "func ParseFailedTask(", "func parseFailedTask("},
	{"proto/sluice/v1/rate_limiter.proto", "string run_id = 3;", ""},
	{"client/client.go", "\nfunc New(", "\nfunc Added() {}\n\nfunc New("},
	{"proto/sluice/v1/rate_limiter.proto", "bool explain = 4;", "string explain = 4;\n  // Added.\n  bool added = 400;"},
	{"cmd/sluice/serve.go", `"label", ""`, `"tag", ""`},
	{"cmd/sluice/serve.go", `"envoy-ratelimit", true`, `"envoy-ratelimit", false`},
	{"cmd/sluice/version.go", `StringVarP(&output, "output", "o"`, `StringVarP(&output, "output", ""`},
	{"customer/policy/schema.go", `"max_body"`, `"largest_body"`},
	{"customer/policy/schema.go", `"keys", "require_known_keys", `, `"keys", "require_known_keys", "added", `},
	{"gateway/load.go", `"sync_ceiling"`, `"ceiling"`},
	{"internal/web/probes/probes.go", `"/livez"`, `"/alive"`},
	{"server/metrics/readings.go", `"sluice_members"`, `"sluice_nodes"`},
	{"server/metrics/collect.go", `[]string{"method", "code"}`, `[]string{"call", "code"}`},
	{"server/readings.go", `"uncopied"`, `"alone"`},
}

// reported is the report about the edits.
const reported = `
package limiter/contract: ParseFailedTask: removed
package customer/policy: Default: changed from func() *Policy to func(...int) *Policy
package internal/web/probes: Live: value changed from "/livez" to "/alive"
proto/sluice/v1/rate_limiter.proto: Field "4" with name "explain" on message "CheckRequest" changed type from "bool" to "string".
proto/sluice/v1/rate_limiter.proto: Previously present field "3" with name "run_id" on message "AcquireRequest" was deleted.
proto/sluice/v1/rate_limiter.proto: Field "4" with name "explain" on message "CheckRequest" changed type from "bool" to "string". See https://developers.google.com/protocol-buffers/docs/proto3#updating for wire compatibility rules.
proto/sluice/v1/rate_limiter.proto: Previously present field "3" with name "run_id" on message "AcquireRequest" was deleted without reserving the number "3".
gone or changed: flag sluice serve --envoy-ratelimit: bool, by default "true"
gone or changed: flag sluice serve --label: string, by default ""
gone or changed: flag sluice version -o: short for --output
gone or changed: field of a policy file: tiers.max_body
gone or changed: field of a gateway file: sync_ceiling
gone or changed: file cmd/sluice/internal/demo/policy.yaml: loads, with the fingerprint 79e0fe8127691461
gone or changed: file docs/policy.yaml: loads, with the fingerprint 3700e27d160a330b
gone or changed: file docs/gateway.yaml: loads, with the fingerprint 3700e27d160a330b
gone or changed: route of --admin: GET /livez
gone or changed: route of --http: GET /livez
gone or changed: service of --grpc: envoy.service.ratelimit.v3.RateLimitService
gone or changed: metric sluice_calls_total: counter with the labels [code method]
gone or changed: metric sluice_members: gauge with the labels []
gone or changed: metric sluice_partitions{state="uncopied"}
`

func treeOf(t *testing.T, dir string) *tree { return newTree(t.Context(), dir, t.TempDir()) }

func TestEachKindOfBreakIsReported(t *testing.T) {
	const commit = "00633dd"
	released, broken := t.TempDir(), t.TempDir()
	for _, dir := range []string{released, broken} {
		if err := extract(t.Context(), "../../..", commit, dir); err != nil {
			t.Fatal(err)
		}
	}
	recorded, err := readLines(commit + ".txt")
	if err != nil {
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
	got, err := compare(t.Context(), treeOf(t, released), treeOf(t, broken), recorded)
	if err != nil {
		t.Fatal(err)
	}
	want := splitLines(reported)
	for _, line := range got.breaks {
		if !slices.Contains(want, line) {
			t.Errorf("no break, but reported: %s", line)
		}
	}
	for _, line := range want {
		if !slices.Contains(got.breaks, line) {
			t.Errorf("not reported: %s", line)
		}
	}
}

func TestAMissingCommitIsNamedWithTheRemedy(t *testing.T) {
	err := extract(t.Context(), "../../..", "0123456789012345678901234567890123456789", t.TempDir())
	if err == nil || !strings.Contains(err.Error(), "git fetch --unshallow") {
		t.Errorf("got %v", err)
	}
}
