package server_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testrand"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// mixedKeys are the names of the keys of newMixedTiers, with their tiers and those of their organizations.
var mixedKeys = []struct{ name, tier, organization string }{
	{"alone", "pro", ""}, {"trial", "trial", ""}, {"member", "pro", "company"}, {"trial-member", "trial", "company"}, {"in-trial", "pro", "trial"},
}

// newMixedTiers starts nodes with so many sets of mixedKeys, whose names end in the set's number.
// Each tier has two windows for requests and two for tokens.
func newMixedTiers(t *testing.T, nodes, sets int) *customers {
	organizations, keys := "organizations:\n", "keys:\n"
	for set := range sets {
		for _, k := range mixedKeys {
			name, fields := fmt.Sprint(k.name, set), "tier: "+k.tier
			if k.organization != "" {
				organizations += fmt.Sprintf("  of-%s: {tier: %s}\n", name, k.organization)
				fields += ", organization: of-" + name
			}
			keys += fmt.Sprintf("  - {sha256: '%s', %s}\n", policy.HashKey(name), fields)
		}
	}
	return newCustomersWith(t, nodes, "", `
tiers:
  pro:
    windows: [{limit: 12, per: 1h}, {limit: 20, per: calendar_month}]
    concurrent: 4
    meters: {tokens: [{limit: 100, per: 1h}, {limit: 150, per: calendar_month}]}
  company:
    windows: [{limit: 10, per: 1h}, {limit: 30, per: 2h}]
    concurrent: 5
    meters: {tokens: [{limit: 120, per: 1h}, {limit: 200, per: 2h}]}
  trial:
    shadow: true
    windows: [{limit: 3, per: 1h}, {limit: 5, per: 2h}]
    concurrent: 1
    meters: {tokens: [{limit: 30, per: 1h}, {limit: 50, per: 2h}]}
default_tier: pro
`+organizations+keys)
}

// randomCall makes a call of one of the four methods that counts something, for keys of one set. It
// returns the decisions, and what the response says besides.
func (w *ways) randomCall(random *rand.Rand, set int, explain bool) (decisions []*sluicev1.Decision, rest string) {
	var checks []*sluicev1.CheckRequest
	var runs []*sluicev1.AcquireRequest
	id := fmt.Sprint(random.IntN(12)) // some calls are retries
	for i, k := range random.Perm(len(mixedKeys))[:1+random.IntN(3)] {
		check := &sluicev1.CheckRequest{
			Key: fmt.Sprint(mixedKeys[k].name, set), Cost: new(pick[uint32](random, 1, 1, 2, 11)), Explain: explain, IdempotencyKey: id,
			Meters: pick(random, nil, map[string]uint32{"tokens": 1}, map[string]uint32{"tokens": 40}),
		}
		if i > 0 && random.IntN(2) == 0 {
			check.Cost, check.Meters = new(uint32(0)), nil
		}
		checks = append(checks, check)
		runs = append(runs, &sluicev1.AcquireRequest{
			Key: check.GetKey(), RequestCost: check.Cost, Meters: check.GetMeters(), Explain: explain, RunId: id, TtlMs: 600_000,
		})
	}
	var grants []*sluicev1.AcquireResponse
	switch random.IntN(4) {
	case 0:
		decisions = append(decisions, w.decision(checks[0]))
	case 1:
		decisions = w.checkTogether(checks...).GetDecisions()
	case 2:
		grants = append(grants, w.run(runs[0]))
	default:
		grants = w.acquireTogether(runs...).GetResults()
	}
	for _, g := range grants {
		decisions = append(decisions, g.GetDecision())
		rest += fmt.Sprintln(g.GetGranted(), g.GetReason(), g.GetJoined(), g.GetInUse(), g.GetLimit())
	}
	return decisions, rest
}

// numbersOf describes d without its windows and times.
func numbersOf(d *sluicev1.Decision) string {
	m := d.GetMeters()["tokens"]
	return fmt.Sprintln(d.GetAllowed(), d.GetReason(), d.GetDeniedBy(), d.GetSubject(), d.GetLimit(), d.GetRemaining(), d.GetShadow(),
		d.GetWouldDeny().GetReason(), d.GetTierMeters(), m.GetReason(), m.GetLimit(), m.GetRemaining())
}

// listsWindows reports whether windows are both of a tier's, and one of them has these numbers. A
// shadow tier that would deny reports nothing left, whatever its windows have.
func listsWindows(windows []*sluicev1.WindowState, limit, remaining uint32) bool {
	return len(windows) == 2 && slices.ContainsFunc(windows, func(w *sluicev1.WindowState) bool {
		return w.GetLimit() == limit && w.GetUsed()+w.GetRemaining() == limit && (w.GetRemaining() == remaining || remaining == 0)
	})
}

// Two sets of keys get the same calls, one of them with explain.
func TestExplainOnlyAddsTheWindows(t *testing.T) {
	const rounds = 10
	for _, nodes := range []int{1, 3} {
		inBubble(t, func(t *testing.T) {
			c, random := newMixedTiers(t, nodes, 2*rounds), testrand.New(t)
			for step := range rounds * 25 {
				seed, set := random.Uint64(), step/25*2
				want, wantRest := pick(random, c.ways...).randomCall(rand.New(rand.NewPCG(seed, 0)), set, false)
				got, rest := pick(random, c.ways...).randomCall(rand.New(rand.NewPCG(seed, 0)), set+1, true)
				for i, d := range got {
					if numbersOf(d) != numbersOf(want[i]) || rest != wantRest {
						t.Fatalf("%d nodes, step %d: with explain %v %s, without %v %s", nodes, step, d, rest, want[i], wantRest)
					}
					m := d.GetMeters()["tokens"]
					if !listsWindows(d.GetWindows(), d.GetLimit(), d.GetRemaining()) || m != nil && !listsWindows(m.GetWindows(), m.GetLimit(), m.GetRemaining()) {
						t.Fatalf("%d nodes, step %d: the windows are wrong in %v", nodes, step, d)
					}
				}
				time.Sleep(1100 * time.Millisecond) // in virtual time, until no node repeats a denial
			}
		})
	}
}

func TestScopeListsItsQuotasInEveryCall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, tokens := newMixedTiers(t, 3, 1).ways[0], map[string]uint32{"tokens": 1}
		check := &sluicev1.CheckRequest{Key: "alone0/login", Scope: "login", Meters: tokens, Explain: true}
		run := &sluicev1.AcquireRequest{
			Key: "alone0/login", Scope: "login", Meters: tokens, Explain: true, RequestCost: new(uint32(1)), RunId: "a", TtlMs: 60_000,
		}
		for i, d := range []*sluicev1.Decision{
			w.decision(check), w.checkTogether(check).GetDecisions()[0], w.run(run).GetDecision(), w.acquireTogether(run).GetResults()[0].GetDecision(),
		} {
			if len(d.GetWindows()) != 2 || len(d.GetMeters()["tokens"].GetWindows()) != 2 {
				t.Errorf("call %d: %v", i, d)
			}
		}
	})
}

func TestShadowTierNeverHidesAnEnforcedLimit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newMixedTiers(t, 3, 2).ways[0]
		for name, want := range map[string]struct{ requests, tokens, runs uint32 }{"trial-member": {10, 120, 5}, "in-trial": {12, 100, 4}} {
			left := want.requests
			for _, way := range w.all { // the shadow tier has room for the first three
				left--
				if got := way.ask(keyRequest{key: name + "0", cost: 1}); got != (answer{200, want.requests, left}) {
					t.Errorf("%s of %s: got %+v, want %d of %d", way.name, name, got, left, want.requests)
				}
			}
			g := w.run(&sluicev1.AcquireRequest{Key: name + "1", Meters: map[string]uint32{"tokens": 40}, RunId: "a", TtlMs: 60_000})
			if d := g.GetDecision(); d.GetMeters()["tokens"].GetLimit() != want.tokens || g.GetLimit() != want.runs || d.GetShadow() || g.WouldDeny == nil {
				t.Errorf("%s: got %v, want %+v", name, g, want)
			}
		}
	})
}
