package server_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testrand"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/keyname"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const customerTiers = `
tiers:
  free: {windows: [{limit: 2, per: 1h}], concurrent: 2, meters: {tokens: unlimited}}
  pro: {windows: [{limit: 6, per: 1h}], concurrent: 2, meters: {tokens: [{limit: 100, per: 1h}]}}
  company: {windows: [{limit: 8, per: 1h}], concurrent: 3, meters: {tokens: [{limit: 150, per: 1h}]}}
default_tier: free
call_limits: {limit: 1000, per: 1h, concurrent: 10}
`

const inAcme = `{"tier": "pro", "name": "Ann", "organization": {"id": "acme", "tier": "company", "name": "Acme"}}`

// customers is a cluster whose keys come from an application that takes 100 ms.
type customers struct {
	*nodes
	app    lookuptest.App
	config func(*server.Config)
	log    testlog.Log
	ways   []*ways // of each node
}

// newCustomers starts nodes. fields go into the policy's key_lookup, and more into the policy.
func newCustomers(t *testing.T, size int, fields, more string) *customers {
	return newCustomersWith(t, size, fields, customerTiers+more)
}

// newCustomersWith takes the whole policy except for its key_lookup.
func newCustomersWith(t *testing.T, size int, fields, file string) *customers {
	c := &customers{nodes: newNodes(t)}
	c.app.SetLatency(100 * time.Millisecond)
	url := c.app.Serve(t, listen(t))
	p := parsed(t, file+"\nkey_lookup: {url: '"+url+"', prefixes: [sk_], ttl: 2s, "+fields+"}")
	tokens := filepath.Join(t.TempDir(), "tokens")
	write(t, tokens, trustedToken)
	c.config = func(config *server.Config) {
		config.Policy, config.Log = p, c.log.Logger(slog.LevelInfo)
		config.HTTP, config.HTTPTokenFile, config.EnvoyRateLimit, config.EnvoyAuthz = "127.0.0.1:0", tokens, true, true
		if size == 1 {
			config.Cluster = nil
		}
	}
	for i := range size {
		c.ways = append(c.ways, waysOf(t, c.launch(fmt.Sprint("n", i), c.config)))
	}
	if size > 1 {
		c.settle()
	}
	return c
}

// authorize calls /v1/auth as a trusted proxy.
func (w *ways) authorize(key, query, cost string) (int, http.Header) {
	return w.send(http.MethodGet, "/v1/auth?"+query, http.Header{"X-Api-Key": {key}, "X-Sluice-Cost": {cost}, "X-Sluice-Token": {trustedToken}})
}

func (w *ways) send(method, path string, header http.Header) (int, http.Header) {
	req, _ := http.NewRequestWithContext(w.t.Context(), method, "http://"+w.http+path, nil)
	req.Header = header
	req.Header.Set("X-Sluice-Token", trustedToken)
	resp, err := w.client.Do(req)
	if err != nil {
		w.t.Error(err)
		return 0, nil
	}
	resp.Body.Close()
	return resp.StatusCode, resp.Header
}

// Each looked-up key has a listed twin that gets the same requests. Both must get the same answers,
// on every port of every node.
func TestLookedUpKeysBehaveLikeListedOnes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		twins := []struct{ listed, entry string }{
			{"tier: pro", `{"tier": "pro"}`}, {"tier: free", `{"tier": "free"}`},
			{"windows: [{limit: 9, per: 1h}]", `{"limits": "=9/1h"}`},
			{"tier: pro, status: revoked", `{"tier": "pro", "status": "revoked"}`},
			{"tier: pro, status: suspended", `{"tier": "pro", "status": "suspended"}`},
			{"tier: pro, organization: o", `{"tier": "pro", "organization": {"id": "p", "tier": "company"}}`},
			{"tier: pro, organization: o", `{"tier": "pro", "organization": {"id": "p", "tier": "company"}}`},
			{"tier: pro, organization: off", `{"tier": "pro", "organization": {"id": "q", "status": "suspended"}}`},
		}
		file := "require_known_keys: true\norganizations: {o: {tier: company}, 'off': {tier: company, status: suspended}}\nkeys:\n"
		for i, twin := range twins {
			file += fmt.Sprintf("  - {sha256: '%s', %s}\n", policy.HashKey(fmt.Sprint("listed", i)), twin.listed)
		}
		c, random := newCustomers(t, 3, "", file), testrand.New(t)
		for i, twin := range twins {
			c.app.Set(fmt.Sprint("sk_", i), twin.entry)
		}
		statuses := map[int]bool{}
		for range 200 {
			i, way := random.IntN(len(twins)+1), random.IntN(len(c.ways[0].all)) // the last twins are unknown
			listed := keyRequest{key: fmt.Sprint("listed", i), tier: pick(random, "", "company"), cost: pick[uint32](random, 0, 1, 1, 3), also: random.IntN(2) == 0}
			lookedUp := listed
			lookedUp.key = fmt.Sprint("sk_", i)
			want, got := pick(random, c.ways...).all[way].ask(listed), pick(random, c.ways...).all[way].ask(lookedUp)
			if statuses[got.status] = true; got != want {
				t.Fatalf("%s of %+v: got %+v, and the listed twin %+v", c.ways[0].all[way].name, lookedUp, got, want)
			}
		}
		if len(statuses) < 4 {
			t.Errorf("only the statuses %v occurred", statuses)
		}
	})
}

func TestThePolicysLimitsWinOverTheLookup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 1, "", "keys: [{sha256: '"+policy.HashKey("sk_listed")+"', tier: company}]")
		c.app.Set("sk_listed", `{"tier": "pro"}`)
		c.app.Set("10.0.0.1", `{"status": "revoked"}`)
		w := c.ways[0]
		listed, address := w.check(keyRequest{key: "sk_listed", cost: 1}), w.check(keyRequest{key: "10.0.0.1", cost: 1})
		if listed != (answer{200, 8, 7}) || address != (answer{200, 2, 1}) || c.app.Asked("10.0.0.1") > 0 {
			t.Errorf("listed %+v, address %+v, after %d lookups", listed, address, c.app.Asked("10.0.0.1"))
		}
		if got := w.check(keyRequest{key: "sk_unknown", tier: "pro", cost: 1}); got.status != 401 {
			t.Errorf("an unknown key without require_known_keys: %+v", got)
		}
	})
}

func TestAKeyWithoutAnAnswerIsDeniedInTime(t *testing.T) {
	for _, outage := range []http.HandlerFunc{lookuptest.Fail, lookuptest.Hang} {
		inBubble(t, func(t *testing.T) {
			c := newCustomers(t, 1, "", "")
			c.app.Override(outage)
			w := c.ways[0]
			for _, way := range w.all {
				began := time.Now()
				got := way.ask(keyRequest{key: "sk_new", cost: 1})
				if got.status != 503 && !(way.only429 && got.status == 429) || way.headers && way.name != "/v1/auth" && time.Since(began) > 250*time.Millisecond {
					t.Errorf("%s: %+v after %v", way.name, got, time.Since(began))
				}
			}
			for _, query := range []string{"", "&lease=1"} {
				began := time.Now()
				code, h := w.authorize("sk_new", "deny_status=403&wait=250ms"+query, "1;tokens=5")
				if code != 403 || h.Get("X-Ratelimit-Status") != "503" || h.Get("Retry-After") != "1" || time.Since(began) > 200*time.Millisecond {
					t.Errorf("nginx gets %d, %v after %v", code, h, time.Since(began))
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			all, err := w.rpc.CheckAll(ctx, &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{
				{Key: "10.0.0.1"}, {Key: "sk_new"}, {Key: "acme", Tier: policy.OrganizationTier},
			}})
			if err != nil || all.GetAllowed() || all.GetRetryAfterMs() != 1000 || w.check(keyRequest{key: "10.0.0.1"}).remaining != 2 {
				t.Errorf("CheckAll: %v, %v", all, err)
			}
		})
	}
}

func TestOnFailureCanGiveTheDefaultTier(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 1, "on_failure: default_tier", "require_known_keys: true")
		w := c.ways[0]
		c.app.Set("sk_revoked", `{"status": "revoked"}`)
		c.app.Set("sk_new", `{"tier": "pro"}`)
		w.auth(keyRequest{key: "sk_revoked"})
		time.Sleep(time.Minute)
		if code, _ := w.authorize("sk_revoked", "wait=50ms", ""); code != 401 {
			t.Errorf("an idle revoked key gets %d from a caller that can't wait", code)
		}
		c.app.Override(lookuptest.Fail)
		time.Sleep(10 * time.Second)
		began := time.Now()
		during, revoked := w.auth(keyRequest{key: "sk_new", cost: 1}), w.auth(keyRequest{key: "sk_revoked"})
		if waited := time.Since(began); waited > 0 {
			t.Errorf("requests waited %v for an application that is down", waited)
		}
		w.auth(keyRequest{key: "sk_new", cost: 1})
		if code, h := w.authorize("sk_new", "", "1"); code != 503 || h.Get("Retry-After") != "1" {
			t.Errorf("above the default tier's limit for an hour: %d, %v", code, h)
		}
		c.app.Override(nil)
		time.Sleep(time.Second)
		if after := w.auth(keyRequest{key: "sk_new", cost: 1}); during != (answer{200, 2, 1}) || revoked.status != 401 || after != (answer{200, 6, 5}) {
			t.Errorf("during the outage %+v and %+v, after it %+v", during, revoked, after)
		}
	})
}

func reasonsOf(results []*sluicev1.CheckResult) (all []int) {
	for _, r := range results {
		if r.GetError() != nil {
			all = append(all, 400)
		} else {
			all = append(all, statusOf[r.GetDecision().GetReason()])
		}
	}
	return all
}

func TestAStreamMakesNoKnownKeyWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 1, "", "")
		for _, key := range []string{"sk_known", "sk_1", "sk_2", "sk_3"} {
			c.app.Set(key, `{"tier": "pro"}`)
		}
		c.ways[0].check(keyRequest{key: "sk_known"})
		stream, err := c.ways[0].rpc.CheckStream(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		for i, batch := range []*sluicev1.CheckStreamRequest{
			{Checks: []*sluicev1.CheckRequest{{Key: "sk_1"}}},
			{Checks: []*sluicev1.CheckRequest{{Key: "sk_4", Cost: new(uint32(1 << 31))}}},
			{Checks: []*sluicev1.CheckRequest{{Key: "sk_known"}, {Key: "sk_2"}}},
			{Checks: []*sluicev1.CheckRequest{{Key: "sk_3"}}, SkipLookupWait: true},
		} {
			batch.Sequence = uint64(i)
			if err := stream.Send(batch); err != nil {
				t.Fatal(err)
			}
		}
		var got []string
		for range 4 {
			resp, err := stream.Recv()
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, fmt.Sprint(resp.GetSequence(), reasonsOf(resp.GetResults()), time.Since(began) > 0))
		}
		if want := []string{"1 [400] false", "2 [200 503] false", "3 [503] false", "0 [200] true"}; !slices.Equal(got, want) {
			t.Errorf("sequence, statuses and whether it waited: %q, want %q", got, want)
		}
	})
}

func TestABatchCanSkipTheWaitForLookups(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 1, "on_failure: default_tier", "")
		c.app.Set("sk_known", `{"tier": "pro"}`)
		c.ways[0].check(keyRequest{key: "sk_known"})
		began := time.Now()
		resp, err := c.ways[0].rpc.CheckBatch(t.Context(), &sluicev1.CheckBatchRequest{
			Checks: []*sluicev1.CheckRequest{{Key: "sk_new"}, {Key: "sk_known"}}, SkipLookupWait: true,
		})
		if got := reasonsOf(resp.GetResults()); err != nil || !slices.Equal(got, []int{503, 200}) || time.Since(began) > 0 {
			t.Errorf("%v, %v after %v", got, err, time.Since(began))
		}
	})
}

func TestABatchOfNewKeysIsDecidedInOrder(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 3, "", "")
		req, want := new(sluicev1.CheckBatchRequest), []int(nil)
		for round := range 3 {
			for i := range 100 {
				c.app.Set(fmt.Sprint("sk_", i), `{"tier": "free"}`)
				req.Checks = append(req.Checks, &sluicev1.CheckRequest{Key: fmt.Sprint("sk_", i)}, &sluicev1.CheckRequest{Key: fmt.Sprint("sk_no", i)})
				want = append(want, []int{200, 200, 429}[round], 401)
			}
		}
		resp, err := c.ways[0].rpc.CheckBatch(t.Context(), req)
		if got := reasonsOf(resp.GetResults()); err != nil || !slices.Equal(got, want) || c.app.Stats().Hashes != 200 {
			t.Errorf("%v, %v after %+v", got, err, c.app.Stats())
		}
	})
}

// A hit that counted from before the wait would leave its window early.
func TestUnitsCountFromTheEndOfTheLookup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 1, "", "")
		for key, entry := range map[string]string{"sk_a": `{"limits": "=1/1s"}`, "sk_b": `{"tier": "pro", "organization": {"id": "o", "limits": "=1/1s"}}`} {
			c.app.Set(key, entry)
			first, _ := c.ways[0].authorize(key, "", "")
			time.Sleep(990 * time.Millisecond)
			if second, _ := c.ways[0].authorize(key, "", ""); first != 200 || second != 429 {
				t.Errorf("%s: %d, then %d", key, first, second)
			}
		}
	})
}

func TestAnOrganizationIsExactAtEveryProxy(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		c := newCustomers(t, 3, "", "")
		var allowed atomic.Int32
		var callers sync.WaitGroup
		for i := range 12 {
			key, w := fmt.Sprint("sk_", i%4), c.ways[i%3]
			c.app.Set(key, inAcme)
			callers.Go(func() {
				for j := range 4 {
					if []func(keyRequest) answer{w.auth, w.extAuthz}[j%2](keyRequest{key: key, cost: 1}).status == 200 {
						allowed.Add(1)
					}
				}
			})
		}
		callers.Wait()
		c.app.Set("sk_rotated", inAcme)
		if got := c.ways[1].auth(keyRequest{key: "sk_rotated", cost: 1}); allowed.Load() != 8 || got != (answer{429, 8, 0}) {
			t.Errorf("%d of 8 were allowed, and a new key gets %+v", allowed.Load(), got)
		}
		if own := c.ways[2].check(keyRequest{key: "sk_rotated", also: true}); own.remaining != 6 {
			t.Errorf("the denial took from the key: %+v", own)
		}
		if len(c.log.Lines("denied", "name=Acme")) == 0 || strings.Contains(c.log.String(), "sk_") {
			t.Errorf("the log must name the organization, and no key:\n%s", c.log.String())
		}
	})
}

func TestHeadersShowTheStrictestOfKeyAndOrganization(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 1, "", "")
		c.app.Set("sk_a", inAcme)
		c.app.Set("sk_b", inAcme)
		for _, step := range [][3]string{
			{"sk_a", "1;tokens=90", "200 6 5 100 10"}, {"sk_b", "1;tokens=10", "200 6 5 150 50"},
			{"sk_b", "1;tokens=60", "429 150 50 150 50"}, {"sk_a", "4", "200 6 1  "}, {"sk_b", "1", "200 8 1  "}, {"sk_b", "7", "422 6 4  "},
		} {
			code, h := c.ways[0].authorize(step[0], "", step[1])
			got := fmt.Sprint(code, " ", h.Get("X-Ratelimit-Limit"), " ", h.Get("X-Ratelimit-Remaining"), " ",
				h.Get("X-Ratelimit-Limit-Tokens"), " ", h.Get("X-Ratelimit-Remaining-Tokens"))
			if got != step[2] {
				t.Errorf("%s, cost %s: got %q, want %q", step[0], step[1], got, step[2])
			}
		}
	})
}

func TestOneLeaseIDStandsForKeyAndOrganization(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 3, "", "")
		run := func(key string, node int) (int, string) {
			c.app.Set(key, `{"limits": "=100/1h;2", "organization": {"id": "acme", "limits": "=50/1h;1"}}`)
			code, h := c.ways[node].authorize(key, "lease=1&ttl=2s", "10")
			return code, h.Get("X-Ratelimit-Lease")
		}
		_, lease := run("sk_a", 0)
		renewal := &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: lease, TtlMs: 60_000}, {LeaseId: "none", TtlMs: 60_000}}}
		renewed, err := c.ways[1].rpc.Renew(t.Context(), renewal)
		if r := renewed.GetResults(); err != nil || len(r) != 2 || r[0].GetExpiresInMs() != 60_000 || r[1].GetError() == nil {
			t.Fatalf("renewal: %v, %v", renewed, err)
		}
		time.Sleep(3 * time.Second)
		if code, _ := run("sk_b", 2); code != 429 {
			t.Errorf("a second run of the organization gets %d", code)
		}
		released, err := c.ways[2].rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: lease, Cost: new(uint32(3))})
		code, lease := run("sk_b", 1)
		if err != nil || !released.GetSettled() || code != 200 {
			t.Fatalf("after the release (%v, %v) a run gets %d", released, err, code)
		}
		c.ways[0].send(http.MethodDelete, "/v1/leases/"+lease, http.Header{})
		if code, h := c.ways[0].authorize("sk_a", "lease=1", "1"); code != 200 || h.Get("X-Ratelimit-Remaining") != "36" {
			t.Errorf("after DELETE: %d, %v; want 50 - 3 - 10 - 1 left", code, h)
		}
	})
}

// The new node has neither the leases nor a cache, and the caller never saw the limits.
func TestALostLeaseWithLookedUpLimitsCanBeRenewed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 1, "", "")
		c.app.Set("sk_a", `{"limits": "=100/1h;1", "organization": {"id": "acme", "limits": "=50/1h;1"}}`)
		c.app.Set("sk_b", `{"tier": "pro", "organization": {"id": "acme", "limits": "=50/1h;1"}}`)
		_, h := c.ways[0].authorize("sk_a", "lease=1", "")
		c.by["n0"].kill()
		w := waysOf(t, c.launch("n0", c.config))
		resp, err := w.rpc.Renew(t.Context(), &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: h.Get("X-Ratelimit-Lease"), TtlMs: 9000}}})
		if code, _ := w.authorize("sk_b", "lease=1", ""); err != nil || resp.GetResults()[0].GetExpiresInMs() != 9000 || code != 429 {
			t.Errorf("renewal: %v, %v; another run of the organization gets %d", resp, err, code)
		}
	})
}

func TestCallersCanNameALookedUpOrganization(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 3, "", "")
		c.app.Set("sk_a", inAcme)
		acme := &sluicev1.CheckRequest{Key: "acme", Tier: policy.OrganizationTier}
		left := func(ctx context.Context, node int, checks ...*sluicev1.CheckRequest) (uint32, error) {
			resp, err := c.ways[node].rpc.CheckAll(ctx, &sluicev1.CheckAllRequest{Checks: checks})
			if err != nil || !resp.GetAllowed() {
				return 0, cmp.Or(err, fmt.Errorf("denied: %v", resp))
			}
			return resp.GetDecisions()[1].GetRemaining(), nil
		}
		c.ways[0].auth(keyRequest{key: "sk_a", cost: 1})
		if n, err := left(t.Context(), 1, &sluicev1.CheckRequest{Key: "sk_a"}, acme); n != 6 {
			t.Errorf("with its key: %d left, %v", n, err)
		}
		for node := range c.ways { // whatever each has cached
			other := &sluicev1.CheckRequest{Key: fmt.Sprint("other", node)}
			if n, err := left(t.Context(), node, other, &sluicev1.CheckRequest{Key: "acme", Tier: policy.OrganizationTier, Cost: new(uint32(0))}); n != 6 {
				t.Errorf("without its key: %d left, %v", n, err)
			}
			if _, err := left(t.Context(), node, other, &sluicev1.CheckRequest{Key: "nobody", Tier: policy.OrganizationTier}); status.Code(err) != codes.InvalidArgument {
				t.Errorf("an organization that no node knows: %v", err)
			}
		}

		c.app.Override(lookuptest.Hang)
		gateway := metadata.AppendToOutgoingContext(t.Context(), gatewayv1.LookedUp, "1")
		checks := []*sluicev1.CheckRequest{{Key: "sk_a", Tier: "pro"}, {Key: keyname.OrganizationKey("acme"), Tier: "company"}}
		if n, err := left(gateway, 2, checks...); n != 5 {
			t.Errorf("from the gateway, at a node with an empty cache: %d left, %v", n, err)
		}
		if resp, err := c.ways[0].rpc.Check(gateway, &sluicev1.CheckRequest{Key: "sk_a"}); !resp.GetDecision().GetAllowed() {
			t.Errorf("from a gateway that names no tier: %v, %v", resp, err)
		}
		if d := c.ways[0].decision(&sluicev1.CheckRequest{Key: "acme", Tier: policy.OrganizationTier, Cost: new(uint32(0))}); d.GetRemaining() != 4 {
			t.Errorf("after a gateway that names no tier, the organization has %v", d)
		}
		if n, err := left(t.Context(), 1, checks...); n != 7 {
			t.Errorf("from another caller that key must be an ordinary one: %d left, %v", n, err)
		}
	})
}

func TestCustomersKeepTheirAnswersThroughAFailoverAndRestart(t *testing.T) {
	racetest.InOneGoroutine(t) // other tests race failovers
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 3, "", "")
		for i := range 20 {
			c.app.Set(fmt.Sprint("sk_", i), fmt.Sprintf(`{"limits": "=5/1h", "organization": {"id": %d, "limits": "=4/1h"}}`, i))
		}
		round := func(w *ways, left uint32) {
			for i := range 20 {
				if got := w.auth(keyRequest{key: fmt.Sprint("sk_", i), cost: 1}); got != (answer{200, 4, left}) {
					t.Fatalf("key %d: %+v, want %d left", i, got, left)
				}
			}
			time.Sleep(time.Second)
		}
		round(c.ways[0], 3)
		c.by["n0"].kill()
		delete(c.by, "n0")
		c.settle()
		round(c.ways[1], 2)
		round(waysOf(t, c.start("n0", c.config)), 1)

		c.app.Override(lookuptest.Fail)
		testwait.Until(t, "the status shows the failure", func() bool {
			return strings.Contains(fmt.Sprint(c.by["n1"].Cluster().Reporter().Status().Problems), "status 500")
		})
		round(c.ways[2], 0) // which has never seen the keys, and takes the others' answers
		if got := c.ways[2].auth(keyRequest{key: "sk_random", cost: 1}); got.status != 503 {
			t.Errorf("a key that no node knows: %+v", got)
		}
	})
}
