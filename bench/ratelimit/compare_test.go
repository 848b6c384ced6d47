//go:build ratelimit

// Package ratelimit asks envoyproxy/ratelimit, with its Redis, and a node of Sluice the same, by the same files. No answer may
// differ in another way than docs/envoy-gateway.md says. Run it by make compare-ratelimit.
//
// The Go module proxy has an older version of envoyproxy/ratelimit than its newest source. So the files that only the newest takes
// are in testdata/newest, and its answers in testdata/newest.txt.
package ratelimit

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/target"
)

var (
	peers  = flag.String("peers", "../bin", "`directory` with the programs ratelimit and ratelimit-client")
	newest = flag.Bool("newest", false, "ratelimit is built from the newest source: write its answers into testdata/newest.txt")
)

func TestAnswers(t *testing.T) {
	sluice := filepath.Join(t.TempDir(), "sluice")
	must(t, program.BuildSluice(t.Context(), "../..", sluice))
	if left := time.Until(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)); left < 2*time.Minute {
		<-time.After(left + time.Second) // the original forgets its counts when a day begins
	}

	theirs, ours := start(t, sluice, false)
	for _, g := range groups() {
		g.compare(t, g.answersOf(t, theirs), ours)
	}
	compareNewest(t, theirs, ours)
	compareClient(t, theirs, ours)

	theirs, ours = start(t, sluice, true)
	for _, g := range togetherGroups() {
		g.compare(t, g.answersOf(t, theirs), ours)
	}
}

func TestDocsNameWhatDiffers(t *testing.T) {
	page, err := os.ReadFile("../../docs/envoy-gateway.md")
	must(t, err)
	for _, row := range []string{refusedRow, severalRow, lookRow, negativeRow, largeRow, domainRow, metadataRow} {
		if !strings.Contains(string(page), "\n| "+row+" |") {
			t.Errorf("docs/envoy-gateway.md says no more what differs about %s", row)
		}
	}
}

// start starts the original and a node of the program sluice, and returns their addresses. together says that a refused request shall
// count on no rule, and that a domain may be in two files.
func start(t *testing.T, sluice string, together bool) (theirs, ours string) {
	files := func(withNewest bool) string {
		dir := t.TempDir()
		for folder, wanted := range map[string]bool{"config": true, "merged": together, "newest": withNewest} {
			if wanted {
				must(t, os.CopyFS(dir, os.DirFS("testdata/"+folder)))
			}
		}
		return dir
	}
	programs, err := filepath.Abs(*peers)
	must(t, err)
	original, err := target.Start(t.Context(), target.Config{Kind: "ratelimit", Dir: t.TempDir(), Peers: programs, RatelimitFiles: files(*newest), RatelimitEnv: []string{
		"LIMIT_RESPONSE_HEADERS_ENABLED=true", "RESPONSE_DYNAMIC_METADATA=true",
		fmt.Sprint("STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT=", together), fmt.Sprint("MERGE_DOMAIN_CONFIG=", together),
	}})
	must(t, err)
	t.Cleanup(func() { original.Close() })

	nodes, err := fleet.New(fleet.Config{Binary: sluice, Dir: t.TempDir(), Nodes: 1, Ready: time.Minute, Env: []string{"SLUICE_ENVOY_CONFIG=" + files(true)}, Policy: fmt.Sprintf(`
tiers: {free: {windows: [{limit: 10}]}}
envoy:
  charges: [{domain: llm, rule: user.tokens}]
  together: %t
  merge_domains: %[1]t
  headers: {limit: RateLimit-Limit, remaining: RateLimit-Remaining, reset: RateLimit-Reset}
`, together)})
	must(t, err)
	t.Cleanup(func() { nodes.Close() })
	must(t, nodes.Nodes[0].Start(t.Context()))
	return original.Addrs[0], nodes.Nodes[0].Address()
}

// connect returns a function that sends a request in the group's domain to the service at address.
func (g group) connect(t *testing.T, address string) func(request) (*ratelimitv3.RateLimitResponse, error) {
	conn, err := ask.Dial(address)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return func(r request) (*ratelimitv3.RateLimitResponse, error) {
		r.Domain = g.domain
		return ratelimitv3.NewRateLimitServiceClient(conn).ShouldRateLimit(t.Context(), r.RateLimitRequest)
	}
}

// answersOf asks the service at address, and returns a line "request -> answer" for each request of the group.
func (g group) answersOf(t *testing.T, address string) (lines []string) {
	call := g.connect(t, address)
	for _, r := range g.requests {
		lines = append(lines, askText(r.RateLimitRequest)+" -> "+text(call(r)))
	}
	return lines
}

// limitHeader differs by intent if a request with several descriptors is refused: see severalRow.
var limitHeader = regexp.MustCompile(`; RateLimit-Limit: \d+`)

// compare asks the node at address, and compares its answers with lines, which answersOf returned for the original.
func (g group) compare(t *testing.T, lines []string, address string) {
	call := g.connect(t, address)
	for i, r := range g.requests {
		theirs, ok := strings.CutPrefix(lines[i], askText(r.RateLimitRequest)+" -> ")
		resp, err := call(r)
		ours, why := text(resp, err), wrongReset(resp)
		if resp.GetOverallCode() == ratelimitv3.RateLimitResponse_OVER_LIMIT && len(resp.GetStatuses()) > 1 {
			ours, theirs = limitHeader.ReplaceAllString(ours, ""), limitHeader.ReplaceAllString(theirs, "")
		}
		switch {
		case !ok:
			why = "newest.txt has another request here: write it anew with -newest"
		case why != "":
		case r.differs == "" && ours != theirs:
			why = "the answers differ"
		case r.differs != "" && ours == theirs:
			why = "the answers are the same, though docs/envoy-gateway.md names " + r.differs
		case !strings.HasPrefix(ours, r.sluice):
			why = "Sluice must answer " + r.sluice
		default:
			continue
		}
		t.Errorf("%s, request %d: %s: %s\nratelimit: %s\nsluice:    %s", g.name, i+1, askText(r.RateLimitRequest), why, theirs, ours)
	}
	t.Logf("%s: %d requests", g.name, len(g.requests))
}

// compareNewest compares the node at ours with the recorded answers of the newest source. With -newest it first records those of theirs.
func compareNewest(t *testing.T, theirs, ours string) {
	const file = "testdata/newest.txt"
	if *newest {
		var lines []string
		for _, g := range newestGroups() {
			lines = append(lines, g.answersOf(t, theirs)...)
		}
		must(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	}
	recorded, err := os.ReadFile(file)
	must(t, err)
	lines := strings.Split(string(recorded), "\n")
	for _, g := range newestGroups() {
		if len(lines) < len(g.requests) {
			t.Fatalf("%s lacks requests: write it anew with -newest", file)
		}
		g.compare(t, lines, ours)
		lines = lines[len(g.requests):]
	}
}

// compareClient has the original's own client ask the services at both addresses.
func compareClient(t *testing.T, theirs, ours string) {
	varying := regexp.MustCompile(`duration_until_reset:\{[^}]*\}|value:"\d+"|dynamic_metadata:.*|\s`) // by intent, or at random
	answer := func(address string) string {
		out, err := exec.Command(filepath.Join(*peers, "ratelimit-client"), "-dial_string", address, "-domain", "shop", "-descriptors", "path=/cart/client").CombinedOutput()
		_, response, found := strings.Cut(string(out), "response:")
		if err != nil || !found {
			t.Fatalf("ratelimit-client: %v: %s", err, out)
		}
		return varying.ReplaceAllString(response, "")
	}
	for i := range 4 {
		if theirs, ours := answer(theirs), answer(ours); theirs != ours {
			t.Errorf("its own client, request %d\nratelimit: %s\nsluice:    %s", i+1, theirs, ours)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
