package server_test

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// This file adds a release's data directory to releasesDir. When nodes learn to store a new kind of
// record, create one in fill, and have a response in report depend on it.
//
// The test compares calendar and fixed windows a minute later, so a directory that was saved just
// before 00:00, 12:00 or 15:00 UTC fails at once. Delete it, and save it again.

const (
	checkMethod      = sluicev1.RateLimiterService_Check_FullMethodName
	checkAllMethod   = sluicev1.RateLimiterService_CheckAll_FullMethodName
	acquireMethod    = sluicev1.RateLimiterService_Acquire_FullMethodName
	acquireAllMethod = sluicev1.RateLimiterService_AcquireAll_FullMethodName
	renewMethod      = sluicev1.RateLimiterService_Renew_FullMethodName
	releaseMethod    = sluicev1.RateLimiterService_Release_FullMethodName
	inspectMethod    = adminv1.AdminService_Inspect_FullMethodName
	resetMethod      = adminv1.AdminService_Reset_FullMethodName
	setUsageMethod   = adminv1.UsageAdminService_SetUsage_FullMethodName
	acceptMethod     = adminv1.CountsAdminService_AcceptCounts_FullMethodName
)

const (
	lookedUpMember = "looked-up-member" // the application says that its organization is suspended
	listedMember   = "listed-member"    // the policy lists it in the same organization
)

func hexSHA256(key string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(key))) }

var savedPolicy = fmt.Sprintf(`tiers:
  sliding:
    windows: [{limit: 1000, per: 1h}, {limit: 5000, per: 30d}]
    concurrent: 10
    meters: {tokens: [{limit: 10000, per: 1h}]}
  calendar:
    windows: [{limit: 1000, per: calendar_day}, {limit: 5000, per: calendar_month}]
    concurrent: 10
    meters: {tokens: [{limit: 10000, per: calendar_month}]}
  bucket: {windows: [{limit: 1, per: 1h, burst: 100}], concurrent: none, meters: {tokens: unlimited}}
  fixed: {windows: [{limit: 100, per: 12h, fixed: true}], concurrent: none, meters: {tokens: unlimited}}
  zoned: {time_zone: Asia/Tokyo, windows: [{limit: 100, per: calendar_day}], concurrent: none, meters: {tokens: unlimited}}
default_tier: sliding
organizations:
  snapshot-org: {tier: sliding}
  log-org: {tier: sliding}
  suspended: {tier: sliding}
keys:
  - {sha256: %q, organization: suspended}
  - {sha256: %q, tier: calendar, renews_on: 15}
  - {sha256: %q, tier: calendar, renews_on: 15}
key_lookup: {url: "http://$application/keys", prefixes: [looked-up-]}
`, hexSHA256(listedMember), hexSHA256("snapshot-billed"), hexSHA256("log-billed"))

// A releaseNode runs a release's binary, on real sockets and the real clock.
type releaseNode struct {
	t      *testing.T
	binary string
	dir    string // the working directory
	ports  nodePorts
	stop   func()

	keys     [][2]string // the keys to report on, each with its tier
	releases []string    // the requests with which report ends the leases, or ends them again
	calls    []reportCall
}

// saveDataDir has a release's binary write a data directory, and saves that in releasesDir.
func saveDataDir(t *testing.T, binary string) {
	version := regexp.MustCompile(`\d+\.\d+\.\d+`).Find(must(exec.CommandContext(t.Context(), binary, "version").Output()))
	r := &releaseNode{t: t, binary: binary, dir: t.TempDir()}
	saved, data := filepath.Join(releasesDir, string(version)), filepath.Join(r.dir, "data")
	if _, err := os.Stat(saved); err == nil {
		t.Fatalf("%s exists already", saved)
	}
	writePolicy(t, filepath.Join(r.dir, "policy.yaml"), savedPolicy, listen(t))
	r.write(filepath.Join(r.dir, "secret"), []byte(savedSecret))

	r.start()
	r.fill("snapshot")
	endedLater := r.acquire("snapshot-sliding", "sliding", `"run_id": "ended-in-the-log", "request_cost": 30`)
	r.call(acceptMethod, "{}") // a new cluster doubts its counts
	r.writeSnapshots()
	r.stop()

	// The next process appends its changes to those snapshots.
	r.start()
	r.fill("log")
	r.release(endedLater, `"cost": 11`)
	r.suspendOrganization()
	r.stop()
	stopped, archive := time.Now().UTC(), zipDataDir(t, data)

	r.start()
	r.report()
	r.stop()
	if err := os.MkdirAll(saved, 0o755); err != nil {
		t.Fatal(err)
	}
	r.write(filepath.Join(saved, "data.zip"), archive)
	r.write(filepath.Join(saved, "policy.yaml"), []byte(savedPolicy))
	r.write(filepath.Join(saved, "report.json"), encodeReport(releaseReport{stopped, r.calls}))
}

// fill creates every kind of record, for keys whose names begin with prefix.
func (r *releaseNode) fill(prefix string) {
	key := func(name, tier string) string {
		r.keys = append(r.keys, [2]string{prefix + "-" + name, tier})
		return prefix + "-" + name
	}
	r.fillKey(key("sliding", "sliding"), "sliding")

	reset := key("reset", "sliding")
	r.check(reset, "sliding", 50)
	r.call(resetMethod, `{"key": %q}`, reset)
	r.check(reset, "sliding", 2)

	member, org := key("member", "sliding"), key("org", "@organization")
	r.call(checkAllMethod, `{"checks": [{"key": %q, "cost": 5}, {"key": %q, "tier": "@organization", "cost": 5}]}`, member, org)
	const run = `"run_id": "shared", "ttl_ms": 600000, "request_cost": 20`
	all := r.call(acquireAllMethod, `{"runs": [{"key": %q, %s}, {"key": %q, "tier": "@organization", %[2]s}]}`, member, run, org)
	for _, result := range all.(*sluicev1.AcquireAllResponse).Results {
		r.releaseInReport(result.LeaseId, `"cost": 8`)
	}

	r.fillKey(key("calendar", "calendar"), "calendar")
	r.fillKey(key("billed", "calendar"), "calendar")

	set := key("set", "calendar")
	r.check(set, "calendar", 400)
	r.releaseInReport(r.acquire(set, "calendar", `"run_id": "before-set", "request_cost": 50, "meters": {"tokens": 500}`),
		`"cost": 10, "meters": {"tokens": 100}`)
	r.call(setUsageMethod, `{"counts": [
			{"key": %q, "tier": "calendar", "calendar": "calendar_month", "used": 170},
			{"key": %[1]q, "tier": "calendar", "meter": "tokens", "used": 1700}]}`, set)
	r.check(set, "calendar", 1)

	// Only the usage mark tells that this month goes on, so that the run's extra cost counts in it.
	zeroed := key("zeroed", "calendar")
	r.releaseInReport(r.acquire(zeroed, "calendar", `"run_id": "before-set", "request_cost": 50`), `"cost": 80`)
	r.call(setUsageMethod, `{"counts": [{"key": %q, "tier": "calendar", "calendar": "calendar_month", "used": 0}]}`, zeroed)

	for _, tier := range []string{"bucket", "fixed", "zoned"} {
		r.check(key(tier, tier), tier, 7)
	}
}

// fillKey gives a key counts, a meter, open runs and reservations, and finished runs.
func (r *releaseNode) fillKey(key, tier string) {
	r.check(key, tier, 3)
	r.call(checkMethod, `{"key": %q, "tier": %q, "cost": 4, "meters": {"tokens": 250}}`, key, tier)

	renewed := r.acquire(key, tier, `"run_id": "renewed", "task_id": "task-1"`)
	r.call(renewMethod, `{"leases": [{"lease_id": %q, "ttl_ms": 600000}]}`, renewed)
	r.releaseInReport(renewed, "")
	r.releaseInReport(r.acquire(key, tier, `"run_id": "costed", "request_cost": 40, "meters": {"tokens": 600}`),
		`"cost": 15, "meters": {"tokens": 90}`)
	r.releaseInReport(r.acquire(key, tier, `"run_id": "reservation", "request_cost": 60, "without_slot": true`), `"cost": 70`)

	r.release(r.acquire(key, tier, `"run_id": "finished"`), "")
	r.release(r.acquire(key, tier, `"run_id": "cheaper", "request_cost": 100, "meters": {"tokens": 2000}`),
		`"cost": 9, "meters": {"tokens": 33}`)
	r.release(r.acquire(key, tier, `"run_id": "costlier", "request_cost": 1`), `"cost": 6, "meters": {"tokens": 5}`)
}

// writeSnapshots deletes the count file, which makes the node write all its counts again as snapshots.
func (r *releaseNode) writeSnapshots() {
	awaitFile := func() (files []string) {
		testwait.Until(r.t, "the node writes a count file", func() bool {
			files = must(filepath.Glob(filepath.Join(r.dir, "data", "*.counts")))
			return len(files) > 0
		})
		return files
	}
	if err := os.Remove(awaitFile()[0]); err != nil {
		r.t.Fatal(err)
	}
	awaitFile()
}

// suspendOrganization makes the node write the file organization-keys.
func (r *releaseNode) suspendOrganization() {
	r.call(checkMethod, `{"key": %q}`, lookedUpMember)
	testwait.NoError(r.t, "the node remembers a key of the organization", func() error {
		_, err := os.Stat(filepath.Join(r.dir, "data", "organization-keys"))
		return err
	})
}

// report records the state of all keys. It then ends all leases, which reveals what they reserved,
// and records the state again.
func (r *releaseNode) report() {
	testwait.Until(r.t, "the node knows of the suspension again", func() bool {
		return r.call(inspectMethod, `{"key": %q}`, listedMember).(*adminv1.InspectResponse).Status == adminv1.KeyStatus_KEY_STATUS_SUSPENDED
	})

	inspectAll := func() {
		for _, key := range r.keys {
			if !r.call(inspectMethod, `{"key": %q, "tier": %q}`, key[0], key[1]).(*adminv1.InspectResponse).Found {
				r.t.Fatalf("the release has not stored the key %s", key[0])
			}
		}
	}
	r.calls = nil
	r.call(inspectMethod, `{"key": %q}`, listedMember)
	inspectAll()
	for _, request := range r.releases {
		r.call(releaseMethod, "%s", request)
	}
	inspectAll()
}

func (r *releaseNode) check(key, tier string, cost int) {
	response := r.call(checkMethod, `{"key": %q, "tier": %q, "cost": %d}`, key, tier, cost).(*sluicev1.CheckResponse)
	if !response.Decision.Allowed {
		r.t.Fatalf("%s was denied: %v", key, response)
	}
}

// acquire returns the ID of a new lease. fields are further fields of the request.
func (r *releaseNode) acquire(key, tier, fields string) string {
	response := r.call(acquireMethod, `{"key": %q, "tier": %q, "ttl_ms": 400000, %s}`, key, tier, fields).(*sluicev1.AcquireResponse)
	if !response.Granted {
		r.t.Fatalf("%s was denied: %v", key, response)
	}
	return response.LeaseId
}

// release ends a lease now, and again in the report.
func (r *releaseNode) release(leaseID, fields string) {
	r.releaseInReport(leaseID, fields)
	r.call(releaseMethod, "%s", r.releases[len(r.releases)-1])
}

func (r *releaseNode) releaseInReport(leaseID, fields string) {
	if fields != "" {
		fields += ", "
	}
	r.releases = append(r.releases, fmt.Sprintf(`{%s"lease_id": %q}`, fields, leaseID))
}

// call sends a request that is given in JSON, and adds it to r.calls with its response.
func (r *releaseNode) call(method, format string, args ...any) proto.Message {
	r.t.Helper()
	request, _ := messagesOf(method)
	parseJSON(r.t, fmt.Appendf(nil, format, args...), request)
	response := r.ports.invoke(r.t, method, request)
	if inspected, ok := response.(*adminv1.InspectResponse); ok {
		inspected.Placement, inspected.Verdict, inspected.MemberOfUsage = nil, nil, nil // long, and not compared
	}
	encode := protojson.MarshalOptions{UseProtoNames: true}.Marshal
	r.calls = append(r.calls, reportCall{time.Now().UTC().Truncate(time.Millisecond), method, must(encode(request)), must(encode(response))})
	return response
}

// start runs the binary on loopback, and waits until it is ready.
func (r *releaseNode) start() {
	cmd := exec.CommandContext(r.t.Context(), r.binary, "serve", "--name", savedName, "--policy", "policy.yaml",
		"--data-dir", "data", "--key-file", "secret", "--log-format", "json")
	for _, port := range []string{"--grpc", "--http", "--admin", "--gossip", "--peer"} {
		cmd.Args = append(cmd.Args, port, "127.0.0.1:0")
	}
	cmd.Dir = r.dir
	log := io.TeeReader(must(cmd.StderrPipe()), r.t.Output())
	if err := cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	var logged struct{ Msg, GRPC, Admin string } // each line adds its own fields
	for lines := json.NewDecoder(log); logged.Msg != "ready"; {
		if err := lines.Decode(&logged); err != nil {
			r.t.Fatalf("the node did not get ready: %v", err)
		}
	}
	r.ports = nodePorts{dialGRPC(r.t, logged.GRPC), dialGRPC(r.t, logged.Admin)}
	r.stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_, _ = io.Copy(io.Discard, log)
		if err := cmd.Wait(); err != nil {
			r.t.Fatalf("the node did not stop cleanly: %v", err)
		}
	}
}

func (r *releaseNode) write(path string, content []byte) {
	if err := os.WriteFile(path, content, 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func zipDataDir(t *testing.T, dir string) []byte {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	if err := errors.Join(w.AddFS(os.DirFS(dir)), w.Close()); err != nil {
		t.Fatal(err)
	}
	return archive.Bytes()
}

// encodeReport returns JSON with one line for each call.
func encodeReport(report releaseReport) []byte {
	return []byte(strings.ReplaceAll(string(must(json.Marshal(report))), `{"at":`, "\n"+`{"at":`) + "\n")
}
