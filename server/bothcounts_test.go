package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testrand"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// These tests are about keys that have both their own limits and an organization.

// newKeysWithOrganizations starts three nodes. For each i below 8, the organization org<i> has the
// listed keys ann<i> and bob<i>, the looked-up key sk_<i>, and shared<i> without limits of its own.
func newKeysWithOrganizations(t *testing.T) *customers {
	organizations, keys := "organizations:\n", "keys:\n"
	for i := range 8 {
		organizations += fmt.Sprintf("  org%d: {tier: company}\n", i)
		for name, tier := range map[string]string{"ann": "pro", "bob": "pro", "shared": "'@organization'"} {
			keys += fmt.Sprintf("  - {sha256: '%s', tier: %s, organization: org%d}\n", policy.HashKey(fmt.Sprint(name, i)), tier, i)
		}
	}
	c := newCustomersWith(t, 3, "", `
tiers:
  pro: {windows: [{limit: 6, per: 1h}], concurrent: 2, meters: {tokens: [{limit: 100, per: 1h}]}}
  company: {windows: [{limit: 10, per: 1h}], concurrent: 3, meters: {tokens: [{limit: 150, per: 1h}]}}
default_tier: pro
`+organizations+keys)
	for i := range 8 {
		c.app.Set(fmt.Sprint("sk_", i), fmt.Sprintf(`{"tier": "pro", "organization": {"id": "org%d"}}`, i))
	}
	return c
}

func organizationCheck(i int) *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{Key: fmt.Sprint("org", i), Tier: policy.OrganizationTier}
}

// wantLeft reads the usage of a key or an organization.
func (w *ways) wantLeft(of *sluicev1.CheckRequest, requests, tokens uint32) {
	w.t.Helper()
	time.Sleep(100 * time.Millisecond) // a denied call gives its units back in the background
	d := w.decision(&sluicev1.CheckRequest{
		Key: of.GetKey(), Tier: of.GetTier(), Cost: new(uint32(0)), Explain: true, Meters: map[string]uint32{"tokens": 0},
	})
	if got, want := [2]uint32{d.GetRemaining(), d.GetMeters()["tokens"].GetRemaining()}, [2]uint32{requests, tokens}; got != want {
		w.t.Errorf("%s has %v requests and tokens left, want %v", of.GetKey(), got, want)
	}
}

func TestOrganizationCountsOnEveryPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, random := newKeysWithOrganizations(t), testrand.New(t)
		used := map[string]uint32{}
		for range 200 {
			i, way := random.IntN(8), pick(random, pick(random, c.ways...).all...)
			key, organization := fmt.Sprint(pick(random, "ann", "bob", "sk_"), i), fmt.Sprint("org", i)
			cost := pick[uint32](random, 0, 1, 1, 2)
			if way.only429 {
				cost = min(cost, 1) // Envoy's rate limit service takes a higher cost for that of a response
			}
			room := min(6-used[key], 10-used[organization])
			passes := room >= max(cost, 1)
			if passes {
				used[key], used[organization], room = used[key]+cost, used[organization]+cost, room-cost
			}
			got := way.ask(keyRequest{key: key, cost: cost})
			if (got.status == 200) != passes || (passes || cost < 2) && got.remaining != room {
				t.Fatalf("%s of %s with cost %d: got %+v, want %t with %d left", way.name, key, cost, got, passes, room)
			}
			time.Sleep(10 * time.Millisecond)
		}
		for i := range 8 {
			c.ways[0].wantLeft(organizationCheck(i), 10-used[fmt.Sprint("org", i)], 150)
			c.ways[0].wantLeft(&sluicev1.CheckRequest{Key: fmt.Sprint("ann", i)}, 6-used[fmt.Sprint("ann", i)], 100)
		}
	})
}

func TestBatchKeepsTheOrderOfAKeyWithTwoCounts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newKeysWithOrganizations(t)
		steps := []struct {
			cost, remaining uint32
			allowed         bool
		}{{4, 2, true}, {3, 2, false}, {0, 2, true}, {2, 0, true}, {1, 0, false}}
		for node, name := range []string{"ann", "sk_"} {
			req := new(sluicev1.CheckBatchRequest)
			for _, step := range steps {
				for i := node * 4; i < node*4+4; i++ {
					check := &sluicev1.CheckRequest{Key: fmt.Sprint(name, i), Cost: &step.cost, Explain: step.cost == 0}
					req.Checks = append(req.Checks, check, &sluicev1.CheckRequest{Key: fmt.Sprint("visitor", i), Cost: &step.cost})
				}
			}
			resp, err := c.ways[node].rpc.CheckBatch(t.Context(), req)
			if err != nil {
				t.Fatal(err)
			}
			for i, r := range resp.GetResults() {
				if d, want := r.GetDecision(), steps[i/8]; d.GetAllowed() != want.allowed || d.GetRemaining() != want.remaining {
					t.Errorf("%v: got %v, want %+v", req.GetChecks()[i], r, want)
				}
			}
		}
	})
}

func TestOneCallTakesFromSixteenCounts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newKeysWithOrganizations(t)
		var checks []*sluicev1.CheckRequest
		var runs []*sluicev1.AcquireRequest
		for i := range 8 {
			key, tokens := fmt.Sprint("ann", i), map[string]uint32{"tokens": 10}
			checks = append(checks, &sluicev1.CheckRequest{Key: key, Meters: tokens})
			runs = append(runs, &sluicev1.AcquireRequest{Key: key, RunId: "job", TtlMs: 60_000, RequestCost: new(uint32(3)), Meters: tokens})
		}
		if resp := c.ways[0].checkTogether(checks...); !resp.GetAllowed() || len(resp.GetDecisions()) != 8 {
			t.Fatal(resp)
		}
		resp := c.ways[1].acquireTogether(runs...)
		for i, r := range resp.GetResults() {
			c.ways[2].wantLeft(organizationCheck(i), 6, 130)
			c.ways[2].settle(r.GetLeaseId(), new(uint32(1)), new(uint32(2)))
			c.ways[0].wantLeft(organizationCheck(i), 8, 138)
			c.ways[0].wantLeft(checks[i], 4, 88)
		}
	})
}

func TestKeysOfOneOrganizationAddUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newKeysWithOrganizations(t)
		for i := range 8 {
			w, organization := c.ways[i%3], organizationCheck(i)
			check := func(name string, cost, tokens uint32) *sluicev1.CheckRequest {
				return &sluicev1.CheckRequest{Key: fmt.Sprint(name, i), Cost: &cost, Meters: map[string]uint32{"tokens": tokens}}
			}
			w.checkTogether(check("ann", 1, 1), check("sk_", 1, 2), check("shared", 1, 4))
			w.wantLeft(organization, 7, 143)
			w.checkTogether(organization, check("ann", 1, 1), check("bob", 1, 2), check("shared", 1, 4))
			w.wantLeft(organization, 4, 136)

			resp := w.checkTogether(check("ann", 3, 1), check("bob", 2, 1))
			if d := resp.GetDecisions()[1]; resp.GetAllowed() || d.GetSubject() != sluicev1.Subject_SUBJECT_ORGANIZATION || d.GetLimit() != 10 {
				t.Errorf("5 units of 4: %v", resp)
			}
			w.wantLeft(check("ann", 0, 0), 4, 98)

			organization.Cost = new(uint32(3))
			w.checkTogether(check("ann", 1, 1), organization)
			w.wantLeft(organization, 1, 135)
		}
	})
}

func TestRunsOfKeysCountForTheirOrganization(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newKeysWithOrganizations(t)
		for i := range 8 {
			w, organization := c.ways[i%3], organizationCheck(i)
			run := func(name, id string) *sluicev1.AcquireRequest {
				return &sluicev1.AcquireRequest{Key: fmt.Sprint(name, i), RunId: id, TtlMs: 60_000, RequestCost: new(uint32(1))}
			}
			both := w.acquireTogether(run("ann", "job"), run("bob", "job")).GetResults()
			third := w.run(run("sk_", "job"))
			if again := w.run(run("ann", "job")); !again.GetJoined() || again.GetLeaseId() != both[0].GetLeaseId() {
				t.Errorf("the same run again: %v", again)
			}
			w.wantLeft(organization, 7, 150)
			denied := w.run(run("ann", "other"))
			if d := denied.GetDecision(); denied.GetReason() != sluicev1.Reason_REASON_CONCURRENCY_LIMITED || denied.GetLimit() != 3 ||
				denied.GetSubject() != sluicev1.Subject_SUBJECT_ORGANIZATION || d.GetLimit() != 6 || d.GetRemaining() != 5 {
				t.Errorf("a fourth run of the organization: %v", denied)
			}
			for _, r := range append(both, third) {
				w.settle(r.GetLeaseId(), new(uint32(0)), nil)
			}
			w.wantLeft(organization, 10, 150)

			named := &sluicev1.AcquireRequest{Key: organization.GetKey(), Tier: organization.GetTier(), RunId: "named", TtlMs: 60_000}
			w.acquireTogether(run("ann", "named"), run("bob", "named"), named)
			w.wantLeft(organization, 8, 150)
			own := run("ann", "penalty")
			own.KeyOnly = true
			w.run(own)
			w.wantLeft(organization, 8, 150)
			w.wantLeft(&sluicev1.CheckRequest{Key: own.GetKey()}, 4, 100)
		}
	})
}

func TestDenialByAMeterShowsTheTighterRequestLimit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newKeysWithOrganizations(t).ways[0]
		tokens := map[string]uint32{"tokens": 80}
		w.decision(&sluicev1.CheckRequest{Key: "ann0", Meters: tokens})
		d := w.decision(&sluicev1.CheckRequest{Key: "bob0", Meters: tokens})
		if d.GetDeniedBy() != "tokens" || d.GetSubject() != sluicev1.Subject_SUBJECT_ORGANIZATION || d.GetMeters()["tokens"].GetRemaining() != 70 ||
			d.GetLimit() != 6 || d.GetRemaining() != 6 || d.GetResetAfterMs() != d.GetRetryAfterMs() {
			t.Error(d)
		}
	})
}
