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

// edits break each thing once that users rely on. They also add things, and remove a Go name that the
// docs don't show.
var edits = []edit{
	{"client/httplimit/denial.go", "func Failure(", "func failure("},
	{"limiter/contract/task.go", "func ParseFailedTask(", "func parseFailedTask("},
	{"proto/sluice/v1/rate_limiter.proto", "string run_id = 3;", ""},
	{"client/client.go", "\nfunc New(", "\nfunc Added() {}\n\nfunc New("},
	{"proto/sluice/v1/rate_limiter.proto", "bool explain = 4;", "string explain = 4;\n  // Added.\n  bool added = 400;"},
	{"cmd/sluice/internal/servecmd/serve.go", `"label", ""`, `"tag", ""`},
	{"cmd/sluice/internal/servecmd/serve.go", `"envoy-ratelimit", true`, `"envoy-ratelimit", false`},
	{"cmd/sluice/version.go", `StringVarP(&output, "output", "o"`, `StringVarP(&output, "output", ""`},
	{"limiter/policy/schema.go", `"max_body"`, `"largest_body"`},
	{"limiter/policy/schema.go", `"keys", "require_known_keys", `, `"keys", "require_known_keys", "added", `},
	{"cmd/sluice/internal/gateway/config/load.go", `"sync_ceiling"`, `"ceiling"`},
	{"server/admin/probes/probes.go", `"/livez"`, `"/alive"`},
	{"server/metrics/readings.go", `"sluice_members"`, `"sluice_nodes"`},
	{"server/metrics/collect.go", `[]string{"method", "code"}`, `[]string{"call", "code"}`},
	{"server/readings.go", `"uncopied"`, `"alone"`},
}

// reported is the report about the edits.
const reported = `
Go name httplimit.Failure is gone, and client/README.md shows httplimit.Failure
proto/sluice/v1/rate_limiter.proto: Field "4" with name "explain" on message "CheckRequest" changed type from "bool" to "string".
proto/sluice/v1/rate_limiter.proto: Previously present field "3" with name "run_id" on message "AcquireRequest" was deleted.
proto/sluice/v1/rate_limiter.proto: Field "4" with name "explain" on message "CheckRequest" changed type from "bool" to "string". See https://developers.google.com/protocol-buffers/docs/proto3#updating for wire compatibility rules.
proto/sluice/v1/rate_limiter.proto: Previously present field "3" with name "run_id" on message "AcquireRequest" was deleted without reserving the number "3".
gone or changed: flag sluice serve --envoy-ratelimit: bool, by default "true"
gone or changed: flag sluice serve --label: string, by default ""
gone or changed: flag sluice version -o: short for --output
gone or changed: field of a policy file: tiers.max_body
gone or changed: field of a gateway file: sync_ceiling
gone or changed: file cmd/sluice/internal/demo/policy.yaml: loads, with the fingerprint 7b3f2bf31dfc9f43
gone or changed: file docs/policy.yaml: loads, with the fingerprint 3700e27d160a330b
gone or changed: file docs/gateway.yaml: loads, with the fingerprint 3700e27d160a330b
gone or changed: route of --admin: GET /livez
gone or changed: route of --http: GET /livez
gone or changed: service of --grpc: envoy.service.ratelimit.v3.RateLimitService
gone or changed: metric sluice_calls_total: counter with the labels [code method]
gone or changed: metric sluice_members: gauge with the labels []
gone or changed: metric sluice_partitions{state="uncopied"}
`

// release is the commit to which the edits apply.
const release = "5c8858a6"

// editedRelease returns the release's source with the edits applied.
func editedRelease(t *testing.T, edits ...edit) *tree {
	dir := t.TempDir()
	if err := extract(t.Context(), "../../..", release, dir); err != nil {
		t.Fatal(err)
	}
	for _, e := range edits {
		path := filepath.Join(dir, e.file)
		text, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(text), e.old) {
			t.Fatalf("%s does not have %s: %v", e.file, e.old, err)
		}
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(string(text), e.old, e.new)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return newTree(t.Context(), dir, t.TempDir())
}

func TestEachKindOfBreakIsReported(t *testing.T) {
	recorded, err := readLines(release + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	got, err := compare(t.Context(), editedRelease(t), editedRelease(t, edits...), nameBreaks, protoBreaks, listBreaks(recorded))
	if err != nil {
		t.Fatal(err)
	}
	want := splitLines(reported)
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

func TestBrokenExamplesAreReported(t *testing.T) {
	released := editedRelease(t)
	for want, e := range map[string]edit{
		"l.SetDown undefined":    {"client/clienttest/limiter.go", ") SetDown(", ") SetOutage("},
		"FAIL: TestAtTheLimit (": {"client/clienttest/limiter.go", "wait time.Duration) {\n", "wait time.Duration) {\nwait *= 2\n"},
	} {
		broken := editedRelease(t, e)
		broken.binary = released.binary // the edits don't change it
		got, err := exampleBreaks(t.Context(), released, broken)
		if err != nil || len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q and %v, want a break with %q", got, err, want)
		}
	}
}

func TestAMissingCommitIsNamedWithTheRemedy(t *testing.T) {
	err := extract(t.Context(), "../../..", "0123456789012345678901234567890123456789", t.TempDir())
	if err == nil || !strings.Contains(err.Error(), "git fetch --unshallow") {
		t.Errorf("got %v", err)
	}
}
