package server_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// newScopedKeys starts three nodes with the keys own<i>, and member<i> in the organization org<i>.
func newScopedKeys(t *testing.T) *customers {
	organizations, keys := "organizations:\n", "keys:\n"
	for i := range 6 {
		organizations += fmt.Sprintf("  org%d: {tier: company}\n", i)
		keys += fmt.Sprintf("  - {sha256: '%s', tier: pro, renews_on: 17}\n", policy.HashKey(fmt.Sprint("own", i)))
		keys += fmt.Sprintf("  - {sha256: '%s', tier: pro, organization: org%d}\n", policy.HashKey(fmt.Sprint("member", i)), i)
	}
	return newCustomersWith(t, 3, "", `
tiers:
  pro:
    windows: [{limit: 2, per: 1h}, {limit: 7, per: calendar_month}]
    concurrent: 1
    meters: {tokens: [{limit: 100, per: 1h}, {limit: 250, per: calendar_month}]}
  weekly: {windows: [{limit: 2, per: 1h}, {limit: 3, per: 7d}], concurrent: 1, meters: {tokens: unlimited}}
  company: {windows: [{limit: 50, per: 1h}], concurrent: 5, meters: {tokens: [{limit: 1000, per: 1h}]}}
default_tier: weekly
`+organizations+keys)
}

// inScope calls /v1/auth as nginx does for a scope.
func (w *ways) inScope(key, scope, query, cost string) (int, http.Header) {
	time.Sleep(10 * time.Millisecond) // a denied call gives its units back in the background
	header := http.Header{"X-Api-Key": {key + "/" + scope}, "X-Sluice-Scope": {scope}, "X-Sluice-Cost": {cost}}
	return w.send(http.MethodGet, "/v1/auth?scoped=1&"+query, header)
}

// wantWindowsUsed compares the units in each window of the key's requests, and then of its tokens.
func (w *ways) wantWindowsUsed(key, want string) {
	w.t.Helper()
	time.Sleep(100 * time.Millisecond)
	d := w.decision(&sluicev1.CheckRequest{Key: key, Cost: new(uint32(0)), Explain: true, Meters: map[string]uint32{"tokens": 0}})
	var used []uint32
	for _, window := range append(d.GetWindows(), d.GetMeters()["tokens"].GetWindows()...) {
		used = append(used, window.GetUsed())
	}
	if got := fmt.Sprint(used); got != want {
		w.t.Errorf("%s has used %s, want %s", key, got, want)
	}
}

func TestScopesShareTheQuotas(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newScopedKeys(t)
		for i := range 12 {
			w, key := c.ways[i%3], fmt.Sprint([]string{"own", "member"}[i/6], i%6)
			w.authorize(key, "", "1;tokens=5")
			for _, step := range [][3]string{
				{"a", "2;tokens=100", "200 2 0"}, {"a", "1", "429 2 0"}, {"b", "1;tokens=100", "200 2 1"}, {"c", "1;tokens=100", "429 250 45"},
				{"c", "2", "200 2 0"}, {"d", "1", "200 7 0"}, {"e", "1", "429 7 0"},
			} {
				code, h := w.inScope(key, step[0], "", step[1])
				if got := fmt.Sprint(code, " ", h.Get("X-Ratelimit-Limit"), " ", h.Get("X-Ratelimit-Remaining")); got != step[2] {
					t.Errorf("%s in scope %s with cost %s: got %s, want %s", key, step[0], step[1], got, step[2])
				}
			}
			w.wantWindowsUsed(key, "[1 7 5 205]")
		}
		c.ways[0].wantLeft(organizationCheck(0), 43, 795)
	})
}

func TestScopesShareASlidingQuotaAndThatOfALookup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newScopedKeys(t)
		for i := range 6 {
			c.app.Set(fmt.Sprint("sk_", i), `{"tier": "pro", "renews_on": 9, "quota": {"requests": 3}}`)
			for _, key := range []string{fmt.Sprint("visitor", i), fmt.Sprint("sk_", i)} {
				for scope, want := range []int{200, 200, 200, 429} {
					if code, _ := c.ways[scope%3].inScope(key, fmt.Sprint(scope), "", "1"); code != want {
						t.Errorf("%s in scope %d: status %d, want %d", key, scope, code, want)
					}
				}
			}
		}
	})
}

func TestRunInAScopeSettlesItsQuotas(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newScopedKeys(t)
		for i := range 6 {
			w, key := c.ways[i%3], fmt.Sprint("own", i)
			_, a := w.inScope(key, "a", "lease=1&ttl=2s", "1;tokens=80")
			_, b := w.inScope(key, "b", "lease=1", "1;tokens=10")
			if code, _ := w.inScope(key, "a", "lease=1", "1"); code != 429 {
				t.Errorf("a second run in the scope got %d", code)
			}
			if code, _ := w.authorize(key, "lease=1", "1;tokens=50"); code != 200 {
				t.Errorf("a run without a scope got %d", code)
			}
			renewal := &sluicev1.LeaseRenewal{LeaseId: a.Get("X-Ratelimit-Lease"), TtlMs: 60_000}
			if _, err := w.rpc.Renew(t.Context(), &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{renewal}}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * time.Second)
			w.wantWindowsUsed(key, "[1 3 50 140]")
			w.settle(a.Get("X-Ratelimit-Lease"), new(uint32(0)), new(uint32(20)))
			w.settle(b.Get("X-Ratelimit-Lease"), new(uint32(2)), new(uint32(30)))
			w.wantWindowsUsed(key, "[1 3 50 100]")

			member := fmt.Sprint("member", i)
			_, h := w.inScope(member, "a", "lease=1", "1;tokens=80")
			w.settle(h.Get("X-Ratelimit-Lease"), nil, new(uint32(20)))
			w.wantLeft(organizationCheck(i), 49, 980)
			w.wantWindowsUsed(member, "[0 1 0 80]")
			if code, _ := w.inScope(member, "a", "lease=1", "0"); code != 200 {
				t.Errorf("after the release, a run got %d", code)
			}
		}
	})
}

func TestScopeOfACall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newScopedKeys(t).ways[0]
		check := func(key, scope, tier string) string {
			d := w.decision(&sluicev1.CheckRequest{Key: key + "/" + scope, Scope: scope, Tier: tier})
			return fmt.Sprint(d.GetRemaining(), " of ", d.GetLimit())
		}
		for _, step := range [][4]string{
			{"own0", "a", "", "1 of 2"}, {"own0", "a", "", "0 of 2"}, {"own0", "b", "", "1 of 2"},
			{"own0", "login", "company", "49 of 50"}, {"member0", "login", "company", "49 of 50"},
		} {
			if got := check(step[0], step[1], step[2]); got != step[3] {
				t.Errorf("%q: %s are left", step, got)
			}
		}
		// A scope with a tier of its own takes nothing from the customer's plan.
		w.wantWindowsUsed("own0", "[0 3 0 0]")
		w.wantWindowsUsed("member0", "[0 0 0 0]")
		w.wantLeft(organizationCheck(0), 50, 1000)
	})
}

func TestAScopeWithItsOwnTierKeepsTheStatusOfALookup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newScopedKeys(t)
		c.app.Set("sk_active", `{"tier": "pro"}`)
		c.app.Set("sk_revoked", `{"tier": "pro", "status": "revoked"}`)
		c.app.Set("sk_suspended", `{"organization": {"id": "o", "tier": "company", "status": "suspended"}}`)
		for key, want := range map[string]string{
			"sk_active": "REASON_UNSPECIFIED 49", "sk_revoked": "REASON_KEY_REVOKED 0", "sk_suspended": "REASON_KEY_SUSPENDED 0", "sk_unknown": "REASON_KEY_UNKNOWN 0",
		} {
			d := c.ways[0].decision(&sluicev1.CheckRequest{Key: key + "/login", Scope: "login", Tier: "company"})
			if got := fmt.Sprint(d.GetReason(), " ", d.GetRemaining()); got != want {
				t.Errorf("%s: got %s, want %s", key, got, want)
			}
		}
	})
}
