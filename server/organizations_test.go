package server_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// onlyInAcme is a key without limits of its own. Acme has 8 requests, 150 tokens and 3 runs.
const onlyInAcme = `{"name": "Ann", "organization": {"id": "acme", "tier": "company", "name": "Acme"}}`

// onOneAndThree runs a test with the keys sk_a and sk_b, which have only Acme's limits.
func onOneAndThree(t *testing.T, test func(*testing.T, *customers)) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCustomers(t, size, "", "")
				c.app.Set("sk_a", onlyInAcme)
				c.app.Set("sk_b", onlyInAcme)
				test(t, c)
			})
		})
	}
}

// expectAcme fails the test unless Acme has used so many requests and tokens.
func (c *customers) expectAcme(t *testing.T, requests, tokens uint32) {
	t.Helper()
	synctest.Wait()
	resp, err := c.ways[len(c.ways)-1].rpc.Check(t.Context(), &sluicev1.CheckRequest{
		Key: "acme", Tier: policy.OrganizationTier, Cost: new(uint32(0)), Explain: true, Meters: map[string]uint32{"tokens": 0},
	})
	if err != nil {
		t.Fatal(err)
	}
	d := resp.GetDecision()
	if got := [2]uint32{d.GetWindows()[0].GetUsed(), d.GetMeters()["tokens"].GetWindows()[0].GetUsed()}; got != [2]uint32{requests, tokens} {
		t.Errorf("the organization has used %v, want %d requests and %d tokens", got, requests, tokens)
	}
}

func tierFor(key string) string {
	if key == "acme" {
		return policy.OrganizationTier
	}
	return ""
}

func checkOf(key string, cost, tokens uint32) *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{Key: key, Tier: tierFor(key), Cost: &cost, Meters: map[string]uint32{"tokens": tokens}}
}

// jobOf returns the run job-1 of a key. It names the meter only if tokens is not 0.
func jobOf(key string, cost, tokens uint32) *sluicev1.AcquireRequest {
	run := &sluicev1.AcquireRequest{Key: key, Tier: tierFor(key), RunId: "job-1", TtlMs: 60_000, RequestCost: &cost, Attempt: 7}
	if tokens > 0 {
		run.Meters = map[string]uint32{"tokens": tokens}
	}
	return run
}

func (w *ways) checkTogether(checks ...*sluicev1.CheckRequest) *sluicev1.CheckAllResponse {
	w.t.Helper()
	resp, err := w.rpc.CheckAll(w.t.Context(), &sluicev1.CheckAllRequest{Checks: checks})
	if err != nil {
		w.t.Fatal(err)
	}
	return resp
}

func (w *ways) acquireTogether(runs ...*sluicev1.AcquireRequest) *sluicev1.AcquireAllResponse {
	w.t.Helper()
	resp, err := w.rpc.AcquireAll(w.t.Context(), &sluicev1.AcquireAllRequest{Runs: runs})
	if err != nil {
		w.t.Fatal(err)
	}
	return resp
}

// settle releases a lease, and fails the test unless the cost and the tokens count. Either may be nil.
func (w *ways) settle(leaseID string, cost, tokens *uint32) {
	w.t.Helper()
	req := &sluicev1.ReleaseRequest{LeaseId: leaseID, Cost: cost}
	if tokens != nil {
		req.Meters = map[string]uint32{"tokens": *tokens}
	}
	if resp, err := w.rpc.Release(w.t.Context(), req); err != nil || cost != nil && !resp.GetSettled() || tokens != nil && !resp.GetMetersSettled() {
		w.t.Errorf("release: %v, %v", resp, err)
	}
}

func TestChecksOfOneOrganizationInOneCall(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, c *customers) {
		w := c.ways[0]
		w.checkTogether(checkOf("sk_a", 1, 10), checkOf("acme", 1, 10))
		c.expectAcme(t, 1, 10)
		w.checkTogether(checkOf("acme", 2, 5), checkOf("sk_a", 1, 10))
		c.expectAcme(t, 3, 20)
		resp := w.checkTogether(checkOf("sk_a", 1, 10), checkOf("acme", 1, 10), checkOf("sk_b", 2, 20))
		c.expectAcme(t, 6, 50)
		for _, d := range resp.GetDecisions() {
			if !d.GetAllowed() || d.GetRemaining() != 2 || d.GetMeters()["tokens"].GetRemaining() != 100 {
				t.Errorf("a decision of the merged call is %v", d)
			}
		}
		resp = w.checkTogether(checkOf("sk_a", 2, 0), checkOf("sk_b", 1, 0))
		if resp.GetAllowed() || resp.GetRetryAfterMs() < 3_500_000 || resp.GetDecisions()[1].GetSubject() != sluicev1.Subject_SUBJECT_ORGANIZATION {
			t.Errorf("two keys that fit only one at a time get %v", resp)
		}
		c.expectAcme(t, 6, 50)
		huge := &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{checkOf("sk_a", 1e9, 0), checkOf("sk_b", 1e9, 0)}}
		if _, err := w.rpc.CheckAll(t.Context(), huge); status.Code(err) != codes.InvalidArgument {
			t.Errorf("costs whose sum is out of range: %v", err)
		}
	})
}

func TestAMinimumDoesNotShrinkAnotherRunOfTheSameCount(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, c *customers) {
		flexible, fixed := jobOf("sk_a", 1, 500), jobOf("acme", 1, 140)
		flexible.MinMeters = map[string]uint32{"tokens": 10}
		if resp := c.ways[0].acquireTogether(flexible, fixed); !resp.GetGranted() {
			t.Fatal(resp)
		}
		c.expectAcme(t, 1, 150) // all of the limit; by the key's minimum alone it would be 85
	})
}

// Clients release the two lease IDs in any order, and with or without the real cost.
func TestARunOfAKeyAndItsOrganizationIsSettledOnce(t *testing.T) {
	type release struct {
		run          int
		cost, tokens *uint32
	}
	four, ninety := new(uint32(4)), new(uint32(90))
	for name, test := range map[string]struct {
		key, organization *sluicev1.AcquireRequest
		releases          []release
		requests, tokens  uint32
	}{
		"both settled":           {jobOf("sk_a", 2, 50), jobOf("acme", 2, 50), []release{{1, four, ninety}, {0, four, ninety}}, 4, 90},
		"only the key settled":   {jobOf("sk_a", 2, 50), jobOf("acme", 2, 50), []release{{1, nil, nil}, {0, four, ninety}}, 4, 90},
		"only the other settled": {jobOf("sk_a", 2, 50), jobOf("acme", 2, 50), []release{{1, four, ninety}, {0, nil, nil}}, 4, 90},
		"tokens on the other":    {jobOf("sk_a", 2, 0), jobOf("acme", 2, 50), []release{{0, nil, nil}, {1, nil, ninety}}, 2, 90},
		"a larger key cost":      {jobOf("sk_a", 6, 50), jobOf("acme", 1, 50), []release{{1, nil, ninety}, {0, four, ninety}}, 4, 90},
		"a larger other cost":    {jobOf("sk_a", 1, 0), jobOf("acme", 6, 0), []release{{0, nil, nil}, {1, four, nil}}, 4, 0},
	} {
		t.Run(name, func(t *testing.T) {
			onOneAndThree(t, func(t *testing.T, c *customers) {
				w := c.ways[0]
				results := w.acquireTogether(test.key, test.organization).GetResults()
				if results[0].GetInUse() != 1 || results[1].GetInUse() != 1 || results[0].GetLeaseId() == results[1].GetLeaseId() {
					t.Fatalf("the results are %v", results)
				}
				c.expectAcme(t, max(test.key.GetRequestCost(), test.organization.GetRequestCost()), test.organization.GetMeters()["tokens"])
				for _, r := range test.releases {
					w.settle(results[r.run].GetLeaseId(), r.cost, r.tokens)
				}
				c.expectAcme(t, test.requests, test.tokens)
				if next := w.acquireTogether(jobOf("sk_b", 0, 0)).GetResults()[0]; next.GetInUse() != 1 {
					t.Errorf("the slot is not free: %v", next)
				}
			})
		})
	}
}

func TestEachIDOfALeaseConfirmsOnlyTheFirstAmounts(t *testing.T) {
	for _, key := range []string{"sk_a", "sk_own"} { // one shares the organization's lease, and the other is paired with it
		t.Run(key, func(t *testing.T) {
			onOneAndThree(t, func(t *testing.T, c *customers) {
				c.app.Set("sk_own", `{"tier": "company", "organization": {"id": "acme", "tier": "company"}}`)
				w := c.ways[0]
				results := w.acquireTogether(jobOf(key, 2, 50), jobOf("acme", 2, 50)).GetResults()
				paired := results[1].GetPairedLeaseId()
				w.settle(paired, new(uint32(4)), new(uint32(90)))
				for i, id := range []string{paired, results[0].GetLeaseId(), results[1].GetLeaseId()} {
					for amounts, want := range map[[2]uint32][2]bool{{4, 90}: {true, true}, {4, 70}: {true, false}, {5, 90}: {false, false}} {
						req := &sluicev1.ReleaseRequest{LeaseId: id, Cost: &amounts[0], Meters: units{"tokens": amounts[1]}}
						resp, err := c.ways[i%len(c.ways)].rpc.Release(t.Context(), req)
						if err != nil || [2]bool{resp.GetSettled(), resp.GetMetersSettled()} != want {
							t.Errorf("ID %d with %v: %v, %v", i, amounts, resp, err)
						}
					}
				}
				c.expectAcme(t, 4, 90)
			})
		})
	}
}

func TestRunsOfTwoKeysOfOneOrganizationInOneCall(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, c *customers) {
		w := c.ways[0]
		if resp := w.acquireTogether(jobOf("sk_a", 5, 0), jobOf("sk_b", 4, 0)); resp.GetGranted() || resp.GetResults()[0].GetReason() != sluicev1.Reason_REASON_COST_EXCEEDS_LIMIT {
			t.Errorf("costs above the limit together get %v", resp)
		}
		var first *sluicev1.AcquireAllResponse
		for range 2 { // the second is a retry
			resp := w.acquireTogether(jobOf("sk_a", 1, 10), jobOf("sk_b", 2, 20), jobOf("acme", 1, 10))
			if !resp.GetGranted() || resp.GetResults()[1].GetInUse() != 2 || first != nil && resp.GetResults()[1].GetLeaseId() != first.GetResults()[1].GetLeaseId() {
				t.Fatalf("two keys with the same run ID get %v", resp)
			}
			first = resp
			c.expectAcme(t, 3, 30)
		}
		a, b := jobOf("sk_a", 1, 0), jobOf("sk_b", 1, 0)
		a.RunId, b.RunId = "job-2", "job-2"
		if resp := w.acquireTogether(a, b); resp.GetGranted() || resp.GetResults()[0].GetReason() != sluicev1.Reason_REASON_CONCURRENCY_LIMITED {
			t.Errorf("two runs for one free slot get %v", resp)
		}
		c.expectAcme(t, 3, 30)
		w.settle(first.GetResults()[1].GetLeaseId(), new(uint32(0)), new(uint32(5)))
		c.expectAcme(t, 1, 15)
		if resp := w.acquireTogether(a, b); !resp.GetGranted() {
			t.Errorf("two runs for two free slots get %v", resp)
		}
	})
}

func TestConcurrentCallsOfTwoKeysTakeAllOrNothing(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, c *customers) {
		var callers sync.WaitGroup
		granted := make([]bool, 12)
		for i := range granted {
			callers.Go(func() {
				a, b := jobOf("sk_a", 1, 10), jobOf("sk_b", 1, 10)
				a.RunId, b.RunId = fmt.Sprint(i), fmt.Sprint(i)
				granted[i] = c.ways[i%len(c.ways)].acquireTogether(a, b).GetGranted()
			})
		}
		callers.Wait()
		calls := uint32(0)
		for _, g := range granted {
			if g {
				calls++
			}
		}
		if c.expectAcme(t, 2*calls, 20*calls); calls > 1 {
			t.Errorf("%d calls got two of three slots", calls)
		}
	})
}

func TestDescriptorsOfAKeyAndItsOrganizationAreChargedOnce(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, c *customers) {
		request := &ratelimitv3.RateLimitRequest{Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{
			{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: "acme"}, {Key: "tier", Value: policy.OrganizationTier}}},
			{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: "sk_a"}}},
		}}
		for i := range uint32(9) {
			resp, err := c.ways[0].limits.ShouldRateLimit(t.Context(), request)
			if err != nil || (resp.GetOverallCode() == ratelimitv3.RateLimitResponse_OK) != (i < 8) || resp.GetStatuses()[0].GetLimitRemaining() != 7-min(i, 7) {
				t.Fatalf("request %d: %v, %v", i+1, resp, err)
			}
		}
		c.expectAcme(t, 8, 0)
	})
}

func TestAScopeGivesAnOrganizationNoSecondCount(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, c *customers) {
		c.ways[0].send(http.MethodGet, "/v1/auth?scoped=1", http.Header{"X-Api-Key": {"sk_a/search"}, "X-Sluice-Scope": {"search"}})
		c.expectAcme(t, 1, 0)
	})
}

func TestOnlyAGatewayCanNameTheOrganizationOfAKey(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, c *customers) {
		check := func(ctx context.Context, key string) {
			if _, err := c.ways[0].rpc.Check(ctx, &sluicev1.CheckRequest{Key: key, Tier: "company", Organization: "acme"}); err != nil {
				t.Error(err)
			}
		}
		check(t.Context(), "sk_a")
		check(t.Context(), "stranger")
		c.expectAcme(t, 1, 0)
		c.app.Override(lookuptest.Hang)
		check(metadata.AppendToOutgoingContext(t.Context(), gatewayv1.LookedUp, "1"), "sk_new")
		c.expectAcme(t, 2, 0)
	})
}

// The gateway has a policy in which the key has only its organization's limits, and the node doesn't yet.
func TestAnOrganizationIsCountedWhileAGatewayIsAheadOfTheNodes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 1, "", fmt.Sprintf("organizations: {acme: {tier: company}, other: {tier: company}}\n"+
			"keys: [{sha256: '%s', tier: pro, organization: acme}, {sha256: '%s', tier: pro, organization: other}, {sha256: '%s', organization: acme, status: revoked}]",
			policy.HashKey("moved"), policy.HashKey("elsewhere"), policy.HashKey("revoked")))
		gateway := metadata.AppendToOutgoingContext(t.Context(), gatewayv1.LookedUp, "1")
		for key, want := range map[string]bool{"moved": true, "elsewhere": true, "revoked": false} {
			resp, err := c.ways[0].rpc.Check(gateway, &sluicev1.CheckRequest{Key: key, Tier: "company", Organization: "acme"})
			if err != nil || resp.GetDecision().GetAllowed() != want {
				t.Errorf("%s: %v, %v", key, resp, err)
			}
		}
		c.expectAcme(t, 1, 0)
	})
}

func TestAMeterThatOnlyTheOrganizationsLimitsDefineCanBeSettled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 1, "", "")
		c.app.Set("sk_a", `{"tier": "free", "organization": {"id": "acme", "limits": "=50/1h;1;pages=10/1h"}}`)
		_, h := c.ways[0].authorize("sk_a", "lease=1", "1;pages=9")
		resp, err := c.ways[0].rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: h.Get("X-Ratelimit-Lease"), Meters: map[string]uint32{"pages": 2}})
		if _, h = c.ways[0].authorize("sk_a", "", "1;pages=1"); !resp.GetMetersSettled() || h.Get("X-Ratelimit-Remaining-Pages") != "7" {
			t.Errorf("after the release (%v, %v) the headers are %v", resp, err, h)
		}
	})
}

// Neither key is an organization, and each request goes to another node.
func TestTheFirstDenialOfSeveralKeysHasTheRealWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 3, "", "")
		for i := range 24 {
			small, large := &sluicev1.CheckRequest{Key: fmt.Sprint("user", i)}, &sluicev1.CheckRequest{Key: fmt.Sprint("team", i), Tier: "pro"}
			c.ways[i%3].checkTogether(small, large)
			c.ways[(i+1)%3].checkTogether(small, large)
			w := c.ways[(i+2)%3]
			d := w.checkTogether(small, large).GetDecisions()[0]
			if i%2 == 0 {
				small.Key += " alone"
				c.ways[i%3].checkTogether(small, large)
				c.ways[(i+1)%3].checkTogether(small, large)
				resp, _ := w.rpc.Check(t.Context(), small)
				d = resp.GetDecision()
			}
			if d.GetAllowed() || d.GetRetryAfterMs() < 3_500_000 || d.FullRetryAfterMs != nil {
				t.Errorf("customer %d: %v", i, d)
			}
		}
	})
}
