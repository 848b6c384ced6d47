package server_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// A usageRig is three nodes with data directories that look up keys. In a bubble the date is 1 January 2000.
type usageRig struct {
	*nodes
	app    *lookuptest.App
	policy *policy.Policy
	dir    string
}

const usageTTL = 2 * time.Second

func inUsageRig(t *testing.T, test func(t *testing.T, r *usageRig)) {
	inBubble(t, func(t *testing.T) {
		r := &usageRig{nodes: newNodes(t), app: new(lookuptest.App), dir: t.TempDir()}
		var err error
		if r.policy, err = policy.Parse([]byte(`
tiers:
  free: {windows: [{limit: 5, per: 1h}], concurrent: none, meters: {tokens: unlimited, search: unlimited}}
  pro:
    windows: [{limit: 10, per: 1h}, {limit: 100, per: calendar_month}]
    concurrent: 2
    meters: {tokens: [{limit: 900, per: calendar_month}], search: [{limit: 3, per: 1h}]}
default_tier: free
organizations: {listed: {tier: pro, renews_on: 9, name: Listed}}
call_limits: {}
key_lookup: {url: "` + r.app.Serve(t, listen(t)) + `", prefixes: [sk_], ttl: ` + usageTTL.String() + `}
`)); err != nil {
			t.Fatal(err)
		}
		defer r.stopAll()
		r.startTogether("a", "b", "c")
		test(t, r)
	})
}

func (r *usageRig) startTogether(names ...string) {
	for _, name := range names {
		r.launch(name, withProbes, keepIn(r.dir), func(c *server.Config) { c.Policy = r.policy })
	}
	r.settle()
}

// startRun gives a key an organization, and starts a run with one request and 40 tokens through node a.
func (r *usageRig) startRun(key, organization string) {
	r.t.Helper()
	r.app.Set(key, `{"organization": `+organization+`}`)
	resp, err := r.by["a"].rpc.Acquire(r.t.Context(), &sluicev1.AcquireRequest{
		Key: key, RunId: "run", TtlMs: 600_000, RequestCost: new(uint32(1)), Meters: map[string]uint32{"tokens": 40},
	})
	if !resp.GetGranted() {
		r.t.Fatal(resp, err)
	}
}

func (r *usageRig) post(node, body string) (int, string) {
	r.t.Helper()
	transport := newTransport(r.t, nil)
	defer transport.CloseIdleConnections()
	req, _ := http.NewRequestWithContext(r.t.Context(), http.MethodPost, "http://"+r.by[node].HTTPAddr()+"/v1/usage", strings.NewReader(body))
	req.Header.Set("Content-Type", "application/json")
	resp, err := transport.RoundTrip(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

// expect reads organizations at every node, and compares each result in short with want. It takes pairs of both.
func (r *usageRig) expect(pairs ...string) {
	r.t.Helper()
	var items []string
	for i := 0; i < len(pairs); i += 2 {
		items = append(items, pairs[i])
	}
	for node := range r.by {
		var resp sluicev1.UsageResponse
		code, body := r.post(node, `{"organizations": [`+strings.Join(items, ",")+`]}`)
		if err := protojson.Unmarshal([]byte(body), &resp); code != http.StatusOK || err != nil || len(resp.GetResults()) != len(items) {
			r.t.Fatalf("node %s: %d %s", node, code, body)
		}
		for i, result := range resp.GetResults() {
			if got, want := shortUsage(result), pairs[2*i+1]; got != want {
				r.t.Errorf("node %s, %s:\n got %s\nwant %s", node, items[i], got, want)
			}
		}
	}
}

func shortUsage(r *sluicev1.UsageResult) string {
	if e := r.GetError(); e != nil {
		return fmt.Sprintf("%s: %v %s", r.GetId(), codes.Code(e.GetCode()), e.GetMessage())
	}
	orUnknown := func(n *uint32) any {
		if n == nil {
			return "?"
		}
		return *n
	}
	windows := func(all []*sluicev1.WindowUsage) (text string) {
		for _, w := range all {
			if text += fmt.Sprintf(" %d/%v", w.GetUsed(), orUnknown(w.Limit)); w.ResetUnix != nil {
				text += time.Unix(w.GetResetUnix(), 0).UTC().Format("→Jan2T15")
			}
			if w.Limit != nil && w.GetRemaining() != w.GetLimit()-min(w.GetUsed(), w.GetLimit()) || (w.Limit == nil) != (w.Remaining == nil) {
				text += " with a wrong remaining"
			}
		}
		return text
	}
	u := r.GetUsage()
	source := strings.ToLower(strings.TrimPrefix(u.GetSource().String(), "PLAN_SOURCE_"))
	return fmt.Sprintf("%s: %s@%d %s %s;%s; tokens%s; runs %d/%v", r.GetId(), u.GetTier(), u.GetRenewsOn(), source, u.GetStatus(),
		windows(u.GetWindows()), windows(u.GetMeters()["tokens"].GetWindows()), u.GetRunsInUse(), orUnknown(u.RunsLimit))
}

func TestThePolicyAndTheCachesWinOverTheCallersPlan(t *testing.T) {
	inUsageRig(t, func(_ *testing.T, r *usageRig) {
		r.startRun("sk_a", `{"id": 17, "tier": "pro", "renews_on": 17, "quota": {"tokens": 5000}}`)
		const cached = "17: pro@17 lookup active; 1/10→Jan1T01 1/100→Jan17T00; tokens 40/5000→Jan17T00; runs 1/2"
		r.expect(
			`{"id": "17"}`, cached,
			`{"id": 17, "tier": "free", "renews_on": 3, "status": "suspended"}`, cached,
			`{"id": "listed", "tier": "free", "renews_on": 3}`, "listed: pro@9 policy active; 0/10 0/100→Jan9T00; tokens 0/900→Jan9T00; runs 0/2",
			`{"id": "listed", "quota": {"requests": 7}}`, "listed: pro@9 policy active; 0/10 0/7→Jan9T00; tokens 0/900→Jan9T00; runs 0/2",
			`{"id": "new", "tier": "pro", "renews_on": "07", "quota": {"requests": "150"}, "status": null, "created": "x"}`,
			"new: pro@7 request active; 0/10 0/150→Jan7T00; tokens 0/900→Jan7T00; runs 0/2",
			`{"id": "new", "tier": "pro"}`, "new: pro@1 request active; 0/10 0/100→Feb1T00; tokens 0/900→Feb1T00; runs 0/2",
			`{"id": "new", "limits": "=7/1m;3"}`, "new: =7/1m;3@0 request active; 0/7; tokens; runs 0/3",
		)
		r.expect(`{"id": "new"}`, "new: @0 unspecified ; 0/?; tokens 0/?; runs 0/?") // the caller's plan was not cached
	})
}

func TestAnInvalidOrganizationFailsAlone(t *testing.T) {
	inUsageRig(t, func(t *testing.T, r *usageRig) {
		r.expect(
			`{"tier": "pro"}`, ": InvalidArgument /organizations/0: id: is required",
			`{"id": "a", "tier": "gold"}`, "a: InvalidArgument /organizations/1: tier: the policy has no tier gold: add the tier, or fix the application",
			`{"id": "a", "renews_on": 32}`, "a: InvalidArgument /organizations/2: renews_on: must be a day of the month, from 1 to 31",
			`{"id": "a", "tier": "free", "quota": {"requests": 5}}`, "a: free@0 request active; 0/5; tokens; runs 0/0",
			`"org_17"`, `: InvalidArgument /organizations/4: must be a JSON object such as {"id": "org_17"}`,
			`{"id": "a", "tier": "free"}`, "a: free@0 request active; 0/5; tokens; runs 0/0",
		)
		for body, want := range map[string]string{
			`{"organizations": [`: "a syntax error at byte 19", `{"organisations": []}`: "another field", `[]`: "no such list",
			`{"organizations": [` + strings.Repeat(`{"id": 1},`, 1000) + `{"id": 1}]}`: "has 1001 items, must have at most 1000",
		} {
			if code, got := r.post("a", body); code/100 != 4 || !strings.Contains(got, want) {
				t.Errorf("%.30s: %d %s", body, code, got)
			}
		}

		client := sluicev1.NewUsageServiceClient(r.by["b"].conn)
		resp, err := client.Usage(t.Context(), &sluicev1.UsageRequest{Organizations: []*sluicev1.Organization{
			{Id: "a", Tier: "pro", RenewsOn: 300}, {Id: "a", Tier: "pro", RenewsOn: 31, Quota: map[string]uint32{"tokens": 1}, Status: "suspended"},
		}})
		if err != nil || resp.GetResults()[0].GetError() == nil ||
			shortUsage(resp.GetResults()[1]) != "a: pro@31 request suspended; 0/10 0/100→Jan31T00; tokens 0/1→Jan31T00; runs 0/2" {
			t.Errorf("%v, %v", resp, err)
		}
		_, err = client.Usage(t.Context(), &sluicev1.UsageRequest{Organizations: make([]*sluicev1.Organization, 1001)})
		if status.Code(err) != codes.InvalidArgument {
			t.Errorf("1,001 organizations: %v", err)
		}
	})
}

func TestAQuietCustomersUsageAfterARestart(t *testing.T) {
	inUsageRig(t, func(_ *testing.T, r *usageRig) {
		r.startRun("sk_a", `{"id": "org", "tier": "pro", "renews_on": 17}`)
		r.stopAll()
		r.startTogether("a", "b", "c")
		r.expect(
			`{"id": "org"}`, "org: @17 unspecified ; 1/?→Jan17T00; tokens 40/?→Jan17T00; runs 1/?",
			`{"id": "org", "tier": "pro"}`, "org: pro@17 request active; 1/10→Jan1T01 1/100→Jan17T00; tokens 40/900→Jan17T00; runs 1/2",
		)
	})
}

func TestReadingUsageRefreshesAnIdlePlanOnce(t *testing.T) {
	inUsageRig(t, func(t *testing.T, r *usageRig) {
		r.startRun("sk_a", `{"id": "org", "tier": "pro"}`)
		time.Sleep(12 * usageTTL)
		asked := r.app.Asked("sk_a")
		r.expect(`{"id": "org", "tier": "pro"}`, "org: pro@1 lookup active; 1/10→Jan1T01 1/100→Feb1T00; tokens 40/900→Feb1T00; runs 1/2")
		if more := r.app.Asked("sk_a") - asked; more != 0 {
			t.Errorf("the caller had the cached plan, and there were %d lookups", more)
		}
		r.app.Set("sk_a", `{"organization": {"id": "org", "tier": "pro", "quota": {"requests": 150}}}`)
		const want = "org: pro@1 lookup active; 1/10→Jan1T01 1/150→Feb1T00; tokens 40/900→Feb1T00; runs 1/2"
		r.expect(`{"id": "org", "tier": "free"}`, want)
		time.Sleep(3 * usageTTL)
		if more := r.app.Asked("sk_a") - asked; more != 1 {
			t.Errorf("reading at three nodes led to %d lookups", more)
		}
		r.app.Override(lookuptest.Hang)
		r.expect(`{"id": "org", "tier": "free"}`, want)
		r.app.Override(nil)
	})
}

// setMonths sets the month of so many organizations to used, and returns the first error.
func (r *usageRig) setMonths(node string, organizations int, used uint32) error {
	secrets, _ := limiter.NewSecrets(r.secret())
	hasher := limiter.NewHasher(secrets, r.partitions)
	var updates []limiter.UsageUpdate
	for i := range organizations {
		updates = append(updates, limiter.UsageUpdate{Key: hasher.Organization(fmt.Sprint(i)), Per: limiter.CalendarMonth, RenewsOn: 5, Used: used})
	}
	for _, result := range r.by[node].Cluster().Operator().SetUsage(r.t.Context(), updates) {
		if result.Err != nil {
			return result.Err
		}
	}
	return nil
}

func (r *usageRig) expectMonths(organizations int, used uint32) {
	r.t.Helper()
	var pairs []string
	for i := range organizations {
		pairs = append(pairs, fmt.Sprintf(`{"id": %d}`, i), fmt.Sprintf("%d: @5 unspecified ; %d/?→Jan5T00; tokens 0/?→Jan5T00; runs 0/?", i, used))
	}
	r.expect(pairs...)
}

func TestUsageThatWasSetSurvivesACrash(t *testing.T) {
	inUsageRig(t, func(t *testing.T, r *usageRig) {
		if err := r.setMonths("a", 60, 42); err != nil {
			t.Fatal(err)
		}
		r.by["a"].kill()
		delete(r.by, "a")
		r.expectMonths(60, 42) // during the failover
		r.settle()
		if err := r.setMonths("b", 60, 7); err != nil {
			t.Fatal(err)
		}
		r.stopAll()
		r.startTogether("b", "c")
		r.expectMonths(60, 7)
	})
}

func TestUsageCannotBeSetWhileADiskIsAwaited(t *testing.T) {
	inUsageRig(t, func(t *testing.T, r *usageRig) {
		if err := r.setMonths("a", 60, 42); err != nil {
			t.Fatal(err)
		}
		r.stopAll()
		r.startTogether("a")
		if err := r.setMonths("a", 60, 7); !errors.Is(err, peer.ErrAwaitsDisk) || !strings.Contains(err.Error(), "b, c") {
			t.Errorf("without b and c: %v", err)
		}
		r.startTogether("b", "c")
		if err := r.setMonths("a", 60, 7); err != nil { // it waits for the merge
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		r.expectMonths(60, 7)
	})
}
