package server_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// TestCombinations asks a node about keys of which its policy says everything that a policy can, by all methods that decide and
// in all ways in which gateways ask. It compares the answers with a few lines that count. Its requests are random, and no unit
// leaves a window while it runs.
func TestCombinations(t *testing.T) {
	t.Parallel()
	for _, required := range []bool{false, true} {
		t.Run(fmt.Sprintf("require_known_keys=%t", required), func(t *testing.T) {
			t.Parallel()
			ways := newWays(t, policyOfCombinations(required))
			for round := range rounds {
				c := &combinations{
					ways: ways, random: rand.New(rand.NewPCG(uint64(round), 0)), required: required, round: fmt.Sprint("-", round),
					used: make(map[string]uint32), runs: make(map[string]int), reports: make(map[string]int),
				}
				for range 120 {
					c.step()
				}
				if t.Failed() {
					t.Fatalf("round %d ended with\n%s", round, strings.Join(c.steps[max(0, len(c.steps)-12):], "\n"))
				}
			}
		})
	}
}

// rounds is how often TestCombinations begins with fresh keys, whose names end in the number of the round.
const rounds = 20

// terms are what the policy says of a key.
type terms struct {
	windows []uint32 // their limits, the shortest window first
	runs    int
	shadow  bool
	refused int // the status of all answers; 0: the key is not refused
}

// tierTerms has the tiers that calls name. The empty one is the default tier.
var tierTerms = map[string]terms{
	"": {windows: []uint32{5}, runs: 1}, "small": {windows: []uint32{5}, runs: 1}, "two": {windows: []uint32{6, 9}, runs: 2},
	"none": {windows: []uint32{4}}, "trial": {windows: []uint32{3}, runs: 1, shadow: true}, "=7/1h;1": {windows: []uint32{7}, runs: 1},
}

// listedTerms has the keys that the policy lists. Another key has the tier that the call names.
var listedTerms = map[string]terms{
	"active": tierTerms["two"], "own": {windows: []uint32{8}, runs: 3}, "tried": tierTerms["trial"], "acme": tierTerms["small"],
	"suspended": {windows: []uint32{6, 9}, refused: 403}, "revoked": {windows: []uint32{3}, shadow: true, refused: 401},
}

// policyOfCombinations returns the policy that terms describe.
func policyOfCombinations(required bool) string {
	organizations, keys := new(strings.Builder), new(strings.Builder)
	for round := range rounds {
		fmt.Fprintf(organizations, "  acme-%d: {tier: two}\n", round)
		for key, fields := range map[string]string{
			"active": "tier: two, organization: open", "own": "tier: two, windows: [{limit: 8, per: 1h}], concurrent: 3", "tried": "tier: trial",
			"acme": "tier: small", "suspended": "tier: two, status: suspended", "revoked": "tier: trial, status: revoked",
		} {
			fmt.Fprintf(keys, "  - {sha256: %q, %s}\n", policy.HashKey(fmt.Sprintf("%s-%d", key, round)), fields)
		}
	}
	return fmt.Sprintf(`
tiers:
  small: {windows: [{limit: 5, per: 1h}], concurrent: 1}
  two: {windows: [{limit: 6, per: 1h}, {limit: 9, per: 2h}], concurrent: 2}
  none: {windows: [{limit: 4, per: 1h}], concurrent: none}
  trial: {windows: [{limit: 3, per: 1h}], concurrent: 1, shadow: true}
  open: {windows: unlimited, concurrent: unlimited}
default_tier: small
call_limits: {}
require_known_keys: %t
organizations:
  open: {tier: open}
%skeys:
%s`, required, organizations, keys)
}

// combinations is what one round has counted.
type combinations struct {
	*ways
	random   *rand.Rand
	required bool              // the policy has require_known_keys
	round    string            // what the names of its keys end in
	used     map[string]uint32 // units, by what counted returns
	runs     map[string]int    // slots, by the same
	reports  map[string]int    // requests of Envoy whose cost may still be reported, by the same
	leases   []heldLease
	steps    []string
}

type heldLease struct {
	id, counted string
	units       uint32
	slot        bool
	uncounted   bool
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func (c *combinations) step() {
	switch c.random.IntN(6) {
	case 0, 1:
		c.check()
	case 2:
		c.checkAll()
	case 3:
		c.acquire()
	default:
		c.release()
	}
}

// compare notes a step, and reports an answer that is not the wanted one.
func (c *combinations) compare(step string, want, got any) {
	c.steps = append(c.steps, step)
	if w, g := fmt.Sprint(want), fmt.Sprint(got); w != g {
		c.t.Errorf("%s: got %s, want %s", step, g, w)
	}
}

// someRequest returns a random request. Its key lacks the number of the round.
func (c *combinations) someRequest() keyRequest {
	r := keyRequest{
		key:  pick(c.random, "active", "own", "tried", "acme", "suspended", "revoked", "unknown", "ключ"),
		tier: pick(c.random, "", "small", "two", "none", "trial", "=7/1h;1"),
		cost: pick[uint32](c.random, 0, 1, 1, 2, 3, 7, limitOfCosts), also: c.random.IntN(2) == 0,
	}
	if c.random.IntN(8) == 0 {
		r.key, r.tier = "acme", policy.OrganizationTier
	}
	return r
}

// someRequests returns requests of one to three keys.
func (c *combinations) someRequests() (all []keyRequest) {
	for range 1 + c.random.IntN(3) {
		r := c.someRequest()
		if !slices.ContainsFunc(all, func(other keyRequest) bool { return counted(other) == counted(r) }) {
			all = append(all, r)
		}
	}
	return all
}

// counted returns the name under which the units and slots of a request count. An organization is no key.
func counted(r keyRequest) string {
	if r.tier == policy.OrganizationTier {
		return "organization " + r.key
	}
	return r.key
}

func (c *combinations) termsOf(r keyRequest) terms {
	if r.tier == policy.OrganizationTier {
		return tierTerms["two"]
	}
	if listed, ok := listedTerms[r.key]; ok {
		return listed
	}
	if c.required {
		return terms{refused: 401}
	}
	return tierTerms[r.tier]
}

// left returns the limit and the rest of the window with the least remaining: of equals the longer one.
func (of terms) left(used uint32) (limit, remaining uint32) {
	for i, l := range of.windows {
		if left := l - min(used, l); i == 0 || left <= remaining {
			limit, remaining = l, left
		}
	}
	return limit, remaining
}

// fits reports whether the windows have room for a request.
func (c *combinations) fits(r keyRequest) bool {
	_, remaining := c.termsOf(r).left(c.used[counted(r)])
	return max(r.cost, 1) <= remaining
}

// decide returns the answer to a request for units, and counts nothing.
func (c *combinations) decide(r keyRequest) answer {
	of, used := c.termsOf(r), c.used[counted(r)]
	limit, remaining := of.left(used)
	switch {
	case of.refused != 0:
		return answer{of.refused, limit, 0}
	case c.fits(r):
		limit, remaining = of.left(used + r.cost)
		return answer{200, limit, remaining}
	case of.shadow:
		return answer{200, limit, 0}
	case r.cost > slices.Min(of.windows):
		return answer{422, limit, remaining}
	}
	return answer{429, limit, remaining}
}

// take counts a request that passed: nothing if only a shadow tier let it pass.
func (c *combinations) take(r keyRequest) {
	if c.fits(r) {
		c.used[counted(r)] += r.cost
	}
}

// check asks for one key.
func (c *combinations) check() {
	r := c.someRequest()
	want, way := c.decide(r), pick(c.random, c.all...)
	fits := c.fits(r)
	if want.status == 200 {
		c.take(r)
	}
	if way.only429 && c.termsOf(r).refused == 0 {
		c.report(r, fits, &want)
	}
	if way.headers && c.termsOf(r).refused != 0 { // the client of a rejected key gets no numbers
		want.limit, want.remaining = 0, 0
	}
	if way.only429 && want.status != 200 {
		want.status = 429
	}
	sent := r
	sent.key += c.round
	c.compare(fmt.Sprintf("%s of %+v", way.name, r), want, way.ask(sent))
}

// report follows a request to Envoy's rate limit service. A cost that doesn't fit takes what is left, if
// it may be that of an earlier request's response.
func (c *combinations) report(r keyRequest, fits bool, want *answer) {
	key := counted(r)
	_, left := c.termsOf(r).left(c.used[key])
	switch {
	case r.cost <= 1 && want.status == 200:
		c.reports[key]++
	case r.cost > 1 && !fits && left > 0 && c.reports[key] > 0:
		c.reports[key]--
		c.used[key] += left
		want.remaining = 0
	}
}

// checkAll asks for several keys, of which all are counted or none.
func (c *combinations) checkAll() {
	all, passes := c.someRequests(), true
	wouldDeny := slices.ContainsFunc(all, func(r keyRequest) bool { return !c.fits(r) })
	want, checks := make([]answer, len(all)), make([]*sluicev1.CheckRequest, len(all))
	for i, r := range all {
		want[i] = c.decide(r)
		passes = passes && want[i].status == 200
		r.key += c.round
		checks[i] = r.message()
	}
	for i, r := range all {
		if passes && !(wouldDeny && c.termsOf(r).shadow) {
			c.take(r)
		} else if c.fits(r) && want[i].status == 200 { // the answer says what is left, as nothing was taken
			want[i].limit, want[i].remaining = c.termsOf(r).left(c.used[counted(r)])
		}
	}
	a, err := c.rpc.CheckAll(c.t.Context(), &sluicev1.CheckAllRequest{Checks: checks})
	if err != nil {
		c.t.Fatalf("CheckAll of %+v: %v", all, err)
	}
	got := make([]answer, len(all))
	for i, d := range a.GetDecisions() {
		got[i] = c.answerOf(d, checks[i].Explain)
	}
	c.compare(fmt.Sprintf("CheckAll of %+v", all), fmt.Sprint(passes, want), fmt.Sprint(a.GetAllowed(), got))
}

// acquire asks for runs and reservations of several keys: all are granted, or none.
func (c *combinations) acquire() {
	all, granted, wouldDeny := c.someRequests(), true, false
	want, runs := make([]int, len(all)), make([]*sluicev1.AcquireRequest, len(all))
	for i, r := range all {
		runs[i] = &sluicev1.AcquireRequest{Key: r.key + c.round, Tier: r.tier, RunId: fmt.Sprint("run-", len(c.steps)), TtlMs: 600_000}
		if r.cost != 7 {
			runs[i].RequestCost, runs[i].WithoutSlot = new(r.cost), r.also && r.cost > 0
		}
		want[i] = c.decideRun(r, runs[i])
		granted = granted && want[i] == 200
		wouldDeny = wouldDeny || !c.hasSlot(r, runs[i]) || runs[i].RequestCost != nil && !c.fits(r)
	}
	a, err := c.acquireAll(runs, c.random.IntN(2) == 0)
	if err != nil {
		c.t.Fatalf("AcquireAll of %v: %v", runs, err)
	}
	got := make([]int, len(all))
	for i, result := range a.GetResults() {
		got[i] = c.statusOfRun(result, runs[i])
		if (result.GetLeaseId() != "") != granted {
			c.t.Errorf("granted: %t, and one result is %v", granted, result)
		}
		if granted {
			c.hold(all[i], runs[i], result.GetLeaseId(), !(wouldDeny && c.termsOf(all[i]).shadow))
		}
	}
	c.compare(fmt.Sprintf("AcquireAll of %v", runs), fmt.Sprint(granted, want), fmt.Sprint(a.GetGranted(), got))
}

// hasSlot reports whether a run may start, as far as the number of runs goes.
func (c *combinations) hasSlot(r keyRequest, run *sluicev1.AcquireRequest) bool {
	runs := c.runs[counted(r)]
	for _, l := range c.leases {
		if l.counted == counted(r) && l.slot && l.uncounted && c.termsOf(r).shadow {
			runs--
		}
	}
	return run.WithoutSlot || runs < c.termsOf(r).runs
}

// decideRun returns the status for a run or reservation, and counts nothing.
func (c *combinations) decideRun(r keyRequest, run *sluicev1.AcquireRequest) (status int) {
	of, isFull := c.termsOf(r), !c.hasSlot(r, run)
	switch {
	case of.refused != 0:
		return of.refused
	case of.shadow:
		return 200
	case isFull && of.runs == 0:
		return 403
	case run.RequestCost != nil && !c.fits(r):
		return c.decide(r).status
	case isFull:
		return 429
	}
	return 200
}

// hold notes a run or reservation that was granted. counts is false in a shadow tier if one would have denied the call.
func (c *combinations) hold(r keyRequest, run *sluicev1.AcquireRequest, id string, counts bool) {
	l := heldLease{id: id, counted: counted(r), slot: !run.WithoutSlot, uncounted: !counts}
	if run.RequestCost != nil && counts {
		l.units = r.cost
		c.take(r)
	}
	if l.slot {
		c.runs[l.counted]++
	}
	c.leases = append(c.leases, l)
}

// release ends a lease. Its units stay counted, or are settled.
func (c *combinations) release() {
	if len(c.leases) == 0 {
		return
	}
	i := c.random.IntN(len(c.leases))
	l := c.leases[i]
	c.leases = slices.Delete(c.leases, i, i+1)
	if l.slot {
		c.runs[l.counted]--
	}
	r := &sluicev1.ReleaseRequest{LeaseId: l.id}
	if c.random.IntN(3) > 0 {
		r.Cost = new(pick[uint32](c.random, 0, 1, 2, 5))
		if !l.uncounted {
			c.used[l.counted] += *r.Cost - l.units
		}
	}
	a, err := c.rpc.Release(c.t.Context(), r)
	if err != nil {
		c.t.Fatalf("Release of %+v: %v", l, err)
	}
	c.compare(fmt.Sprintf("Release of %s with %d units, settled with %v", l.counted, l.units, r.Cost), fmt.Sprint(true, r.Cost != nil), fmt.Sprint(a.GetReleased(), a.GetSettled()))
}
