package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/keyname"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const fallbackPolicy = `
tiers:
  free: {windows: [{limit: 2, per: calendar_month}], concurrent: 1, meters: {tokens: [{limit: 50, per: calendar_day}], search: [{limit: 1}]}}
  pro: {windows: [{limit: 100, per: calendar_month}], concurrent: 2, meters: {search: unlimited, tokens: [{limit: 500, per: calendar_month}]}}
  hourly: {windows: [{limit: 100, per: 1h}], concurrent: none, meters: {tokens: unlimited, search: unlimited}}
default_tier: free
key_lookup: {url: %q, prefixes: [sk_], ttl: 2s, max_stale: 4s, on_failure: default_tier}
`

const renewsOn17 = `{"tier": "pro", "renews_on": 17}`

// newFallback starts nodes with fallbackPolicy, whose application is down.
func newFallback(t *testing.T, size int) *customers {
	c := &customers{nodes: newNodes(t)}
	c.app.SetLatency(10 * time.Millisecond)
	c.app.Override(lookuptest.Fail)
	p, tokens := parsed(t, fmt.Sprintf(fallbackPolicy, c.app.Serve(t, listen(t)))), t.TempDir()+"/tokens"
	write(t, tokens, trustedToken)
	for i := range size {
		c.ways = append(c.ways, waysOf(t, c.launch(fmt.Sprint("n", i), func(config *server.Config) {
			config.Policy, config.HTTP, config.HTTPTokenFile = p, "127.0.0.1:0", tokens
			config.EnvoyRateLimit, config.EnvoyAuthz = true, true
			if size == 1 {
				config.Cluster = nil
			}
		})))
	}
	if size > 1 {
		c.settle()
	}
	return c
}

// recover ends the application's outage.
func (c *customers) recover() {
	c.app.Override(nil)
	time.Sleep(2 * time.Second)
}

// breakDown starts an outage that outlasts max_stale.
func (c *customers) breakDown() {
	c.app.Override(lookuptest.Fail)
	time.Sleep(time.Minute)
}

func (w *ways) decision(req *sluicev1.CheckRequest) *sluicev1.Decision {
	w.t.Helper()
	res, err := w.rpc.Check(w.t.Context(), req)
	if err != nil {
		w.t.Fatal(err)
	}
	return res.GetDecision()
}

func (w *ways) run(req *sluicev1.AcquireRequest) *sluicev1.AcquireResponse {
	w.t.Helper()
	res, err := w.rpc.Acquire(w.t.Context(), req)
	if err != nil {
		w.t.Fatal(err)
	}
	return res
}

// wantUsed checks the key's own counts of requests and tokens, and its billing day.
func (w *ways) wantUsed(key string, requests, tokens uint32) {
	w.t.Helper()
	d := w.decision(&sluicev1.CheckRequest{Key: key, Cost: new(uint32(0)), Explain: true, Meters: map[string]uint32{"tokens": 0}})
	for window, want := range map[*sluicev1.WindowState]uint32{d.GetWindows()[0]: requests, d.GetMeters()["tokens"].GetWindows()[0]: tokens} {
		if ends := time.Unix(window.GetEndsUnix(), 0).UTC(); window.GetUsed() != want || ends.Format(time.DateOnly) != "2000-01-17" {
			w.t.Errorf("%s has used %d of %d until %v, want %d until January 17", key, window.GetUsed(), window.GetLimit(), ends, want)
		}
	}
}

func TestTheFallbackHasItsOwnCountOnEveryPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newFallback(t, 1)
		w := c.ways[0]
		wantStatuses := func(when string, want ...int) {
			for i, way := range w.all {
				for _, status := range want {
					if way.only429 && status != 200 {
						status = 429
					}
					if got := way.ask(keyRequest{key: fmt.Sprint("sk_", i), cost: 1}); got.status != status {
						t.Errorf("%s, %s: got %+v, want %d", when, way.name, got, status)
					}
				}
			}
		}
		for i := range w.all {
			c.app.Set(fmt.Sprint("sk_", i), renewsOn17)
		}
		wantStatuses("in the first outage", 200)
		c.recover()
		wantStatuses("once verified", 200, 200, 200)
		c.breakDown()
		wantStatuses("in the second outage", 200, 503)
		c.recover()
		for i := range w.all {
			w.wantUsed(fmt.Sprint("sk_", i), 3, 0)
		}
	})
}

func TestTheFallbackKeepsALongerHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newFallback(t, 1)
		w := c.ways[0]
		c.app.Set("sk_a", `{"tier": "hourly"}`)
		c.recover()
		w.check(keyRequest{key: "sk_a", cost: 30})
		c.breakDown()
		during := w.check(keyRequest{key: "sk_a", cost: 1})
		c.recover()
		if after := w.check(keyRequest{key: "sk_a", cost: 1}); during != (answer{200, 2, 1}) || after != (answer{200, 100, 69}) {
			t.Errorf("during the outage %+v, after it %+v", during, after)
		}
	})
}

func TestTheFallbackOnlyAsksToRetrySoon(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFallback(t, 1).ways[0]
		tokens := func(n uint32) map[string]uint32 { return map[string]uint32{"tokens": n} }
		last := w.decision(&sluicev1.CheckRequest{Key: "sk_used", Cost: new(uint32(2)), Meters: tokens(50)})
		if m := last.GetMeters()["tokens"]; !last.GetAllowed() || last.GetLimit()+last.GetResetAfterMs() != 0 || m.GetLimit()+m.GetResetAfterMs() != 0 {
			t.Errorf("the last units announce a long wait: %v", last)
		}
		for name, req := range map[string]*sluicev1.CheckRequest{
			"monthly requests": {Key: "sk_used", Explain: true},
			"daily tokens":     {Key: "sk_used", Cost: new(uint32(0)), Meters: tokens(1)},
			"a high cost":      {Key: "sk_new", Cost: new(uint32(3))},
			"many tokens":      {Key: "sk_new", Meters: tokens(51)},
			"a peek":           {Key: "sk_new", Cost: new(uint32(0))},
			"a usage page":     {Key: "sk_new", Cost: new(uint32(0)), Meters: tokens(0), Explain: true},
		} {
			all, err := w.rpc.CheckAll(t.Context(), &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{req, {Key: "10.0.0.1"}}})
			if err != nil || all.GetRetryAfterMs() != 1000 {
				t.Fatalf("%s: CheckAll returned %v, %v", name, all, err)
			}
			for _, d := range []*sluicev1.Decision{w.decision(req), all.GetDecisions()[0]} {
				m := d.GetMeters()["tokens"]
				if d.GetReason() != sluicev1.Reason_REASON_LOOKUP_PENDING || d.GetRetryAfterMs() != 1000 || d.GetLimit() != 0 ||
					len(d.GetWindows())+len(m.GetWindows()) > 0 || d.GetDeniedBy() != "" || m.GetResetAfterMs() != 0 {
					t.Errorf("%s: got %v", name, d)
				}
			}
		}

		search := &sluicev1.CheckRequest{Key: "sk_searches", Meters: map[string]uint32{"search": 1}}
		w.decision(search)
		if d := w.decision(search); d.GetReason() != sluicev1.Reason_REASON_RATE_LIMITED || d.GetRetryAfterMs() < 59_000 {
			t.Errorf("a limit for a minute: got %v", d)
		}
		w.run(&sluicev1.AcquireRequest{Key: "sk_busy", RunId: "a", TtlMs: 30_000})
		if got := w.run(&sluicev1.AcquireRequest{Key: "sk_busy", RunId: "b", TtlMs: 30_000}); got.GetReason() != sluicev1.Reason_REASON_CONCURRENCY_LIMITED ||
			got.GetRetryAfterMs() > 60_000 {
			t.Errorf("a second run: got %v", got)
		}
		if code, h := w.authorize("sk_used", "", "1"); code != 503 || h.Get("Retry-After") != "1" || h.Get("X-Should-Retry") != "" {
			t.Errorf("/v1/auth: got %d, %v", code, h)
		}
		if code, _ := w.authorize("sk_new", "", "0"); code != 200 {
			t.Errorf("a proxy's free request got %d", code)
		}
	})
}

func TestScopesShareTheQuotaOfTheFallbackCount(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFallback(t, 1).ways[0]
		for scope, want := range []int{200, 200, 503} {
			if code, _ := w.inScope("sk_a", fmt.Sprint(scope), "", "1"); code != want {
				t.Errorf("scope %d: got %d, want %d", scope, code, want)
			}
		}
		if code, _ := w.authorize("sk_a", "", "1"); code != 503 {
			t.Errorf("without a scope: got %d", code)
		}
	})
}

func TestAGatewaySharesTheFallbackCount(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newFallback(t, 1)
		w, key := c.ways[0], "sk_"+strings.Repeat("a", 253)
		ctx := metadata.AppendToOutgoingContext(t.Context(), gatewayv1.LookedUp, "1")
		if _, err := w.rpc.Check(ctx, &sluicev1.CheckRequest{Key: keyname.UnverifiedKey(key), Tier: "free"}); err != nil {
			t.Fatal(err)
		}
		if got := w.check(keyRequest{key: key, cost: 1}); got != (answer{200, 0, 0}) { // the last unit has no numbers
			t.Errorf("got %+v", got)
		}
		if c.recover(); c.app.Asked(keyname.UnverifiedKey(key)) > 0 {
			t.Errorf("the node looked up %s", policy.HashKey(keyname.UnverifiedKey(key)))
		}
	})
}

// Otherwise an unverified key could go on for ever with responses that cost more than it has left.
func TestEnvoysReportsUseUpTheFallback(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFallback(t, 1).ways[0]
		before := w.rateLimit(keyRequest{key: "sk_a"})
		w.rateLimit(keyRequest{key: "sk_a", cost: 10})
		if after := w.rateLimit(keyRequest{key: "sk_a"}); before.status != 200 || after.status != 429 {
			t.Errorf("before the report %+v, after it %+v", before, after)
		}
	})
}

func meteredRun(key string) *sluicev1.AcquireRequest {
	return &sluicev1.AcquireRequest{Key: key, RunId: "job", Attempt: 7, TtlMs: 30_000, RequestCost: new(uint32(1)), Meters: map[string]uint32{"tokens": 20}}
}

// searchFor returns the call with which clients look for the lease of a run whose response was lost.
func searchFor(run *sluicev1.AcquireRequest) *sluicev1.AcquireRequest {
	search := &sluicev1.AcquireRequest{Key: run.GetKey(), RunId: run.GetRunId(), Attempt: run.GetAttempt(), TtlMs: 1000, SeekLostLease: true}
	if search.WithoutSlot = run.GetWithoutSlot(); search.WithoutSlot {
		search.RequestCost = new(uint32(1))
	}
	return search
}

func TestAFallbackLeaseOutlivesTheOutage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newFallback(t, 3)
		var runs []*sluicev1.AcquireRequest
		var leases []string
		for i, entry := range []string{renewsOn17, renewsOn17, `{"organization": {"id": "acme", "tier": "pro", "renews_on": 17}}`} {
			run := meteredRun(fmt.Sprint("sk_", i))
			run.WithoutSlot = i == 1
			c.app.Set(run.GetKey(), entry)
			runs, leases = append(runs, run), append(leases, c.ways[0].run(run).GetLeaseId())
			if got := c.ways[1].run(searchFor(run)); got.GetLeaseId() != leases[i] || leases[i] == "" {
				t.Errorf("%s: a search during the outage got %v", run.GetKey(), got)
			}
		}
		c.recover()
		for i, run := range runs {
			c.ways[0].wantUsed(run.GetKey(), 0, 0)
			c.ways[1].wantUsed(run.GetKey(), 0, 0)
			for name, got := range map[string]*sluicev1.AcquireResponse{
				"a retry":                     c.ways[0].run(run),
				"a search on another node":    c.ways[1].run(searchFor(run)),
				"a retry that needs a lookup": c.ways[2].run(run),
			} {
				if got.GetLeaseId() != leases[i] {
					t.Errorf("%s: %s got %v", run.GetKey(), name, got)
				}
			}
			renewed, err := c.ways[1].rpc.Renew(t.Context(), &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: leases[i], TtlMs: 30_000}}})
			if err != nil || renewed.GetResults()[0].GetError() != nil {
				t.Errorf("%s: Renew returned %v, %v", run.GetKey(), renewed, err)
			}
			settle := &sluicev1.ReleaseRequest{LeaseId: leases[i], Cost: new(uint32(2)), Meters: map[string]uint32{"tokens": 40}}
			if res, err := c.ways[2].rpc.Release(t.Context(), settle); err != nil || !res.GetSettled() || !res.GetMetersSettled() {
				t.Errorf("%s: Release returned %v, %v", run.GetKey(), res, err)
			}
			c.ways[0].wantUsed(run.GetKey(), 0, 0)

			run.Attempt++ // a new run with the same ID
			c.ways[0].run(run)
			c.ways[0].wantUsed(run.GetKey(), 1, 20)
		}
	})
}

func TestTheFallbackGrantsALeaseWithTheShortestTTL(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		if got := newFallback(t, 1).ways[0].run(&sluicev1.AcquireRequest{Key: "sk_a", RunId: "job", TtlMs: 1000}); !got.GetGranted() {
			t.Errorf("got %v", got)
		}
	})
}

// A client stops looking for a lost lease when it gets one, so it must not get a new one in the fallback count.
func TestTheFallbackDoesNotHideALostLease(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newFallback(t, 1)
		w, run := c.ways[0], meteredRun("sk_a")
		c.app.Set("sk_a", renewsOn17)
		c.recover()
		run.TtlMs = 300_000
		lease := w.run(run).GetLeaseId()
		c.breakDown()
		if got := w.run(searchFor(run)); got.GetReason() != sluicev1.Reason_REASON_LOOKUP_PENDING {
			t.Errorf("during the outage: got %v", got)
		}
		if c.recover(); w.run(searchFor(run)).GetLeaseId() != lease {
			t.Error("the lease was not found after the outage")
		}
	})
}

func TestAnUnknownKeyWithMetersDoesNotFailItsBatch(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newFallback(t, 1)
		c.recover()
		unknown := &sluicev1.CheckRequest{Key: "sk_unknown", Meters: map[string]uint32{"tokens": 1}}
		c.ways[0].decision(unknown)
		res, err := c.ways[0].rpc.CheckBatch(t.Context(), &sluicev1.CheckBatchRequest{Checks: []*sluicev1.CheckRequest{unknown, {Key: "10.0.0.1"}}})
		if got := fmt.Sprint(reasonsOf(res.GetResults())); err != nil || got != "[401 200]" {
			t.Errorf("got %s, %v", got, err)
		}
	})
}
