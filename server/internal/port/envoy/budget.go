package envoy

import (
	"context"
	"sync"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/envoyrules"
	"github.com/overten/sluice/server/internal/decide"
)

// Envoy reports the cost of a response at the end of its stream, and ignores the result. If such a
// report doesn't fit, it must take what is left, or the limit would never be reached. But a rejected
// request must take nothing, or a client that retries would never pass. Nothing marks a report, and
// it may reach another node than its request. So hits that don't fit are treated as a report if:
//
//   - The rule is a budget: it was recently asked with a hits_addend of 0 (a look), for any value.
//     A look counts a unit for a key that stands for the rule, its marker. All nodes can read that
//     key, and it outlives reloads and restarts as all counts do.
//   - Or the same descriptor was recently allowed with a cost of 1, Envoy Gateway's default. A marker
//     for each descriptor would double the keys and writes of all ordinary rules, so nodes remember
//     this in a cache: see limiter.ExpectedReports.
//
// A report that isn't recognized counts nothing if it doesn't fit, so the client gets one extra request.
// That can happen in these cases:
//
//   - Requests cost 1, and one node expects the reports of more than 262,144 descriptors.
//   - The descriptor's partition moves to another node while the response is in flight.
//   - Requests cost 0, and a failure has erased the marker. New requests restore it within markEvery.

const (
	budgetPeriod = envoyrules.Day // a rule is a budget for so long after a look
	markEvery    = time.Minute    // a node counts one look for a marker in this time
	markerLimit  = 10_000_000     // more than all nodes count for a marker in budgetPeriod
	maxMarkers   = 100_000        // a node remembers so many; then it forgets all
	maxTakes     = 8              // how often a report tries to take what is left, while others take it too
)

// markers remembers when this node last counted a look for each marker. It is safe for concurrent use.
type markers struct {
	mu      sync.Mutex // guards counted
	counted map[limiter.Key]time.Time
}

// due reports whether markEvery has passed since this node last counted a look (a hits_addend of 0) for the marker. If so it
// notes now as that time, and the caller must count the look. It takes m.mu.
func (m *markers) due(marker limiter.Key, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.counted[marker]).Abs() < markEvery {
		return false
	}
	if m.counted == nil || len(m.counted) >= maxMarkers {
		m.counted = make(map[limiter.Key]time.Time)
	}
	m.counted[marker] = now
	return true
}

// has reports whether this node itself has had a look that makes the marker's rule a budget at now.
func (m *markers) has(marker limiter.Key, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return now.Sub(m.counted[marker]) < budgetPeriod.Length()
}

// settleBudgets marks the rules that the request looks at as budgets, and lets reports that don't
// fit take what is left. With together, the policy's envoy.together, the request's other reports
// then count their withheld hits too. Call it after decideRulings. After an error some hits may be
// counted.
func (s *rateLimit) settleBudgets(ctx context.Context, all []ruling, together bool) error {
	var rejected, withheld []*ruling
	for i := range all {
		r := &all[i]
		if r.activeRule == nil || r.Unlimited || r.charge {
			continue
		}
		if r.looks && s.markers.due(s.markerOf(r), s.Decider.Now()) {
			s.askMarker(ctx, r, 1)
		}
		if r.over && r.hits > 1 && (r.left > 0 || together) {
			rejected = append(rejected, r)
		} else if r.withheld > 0 {
			withheld = append(withheld, r)
		}
	}
	if len(rejected) == 0 {
		return nil
	}
	known := make(map[limiter.Key]bool)
	reports := s.findReports(ctx, rejected, known)
	if len(reports) > 0 {
		for _, r := range s.findReports(ctx, withheld, known) {
			r.hits = r.withheld
			reports = append(reports, r)
		}
	}
	for _, r := range reports {
		if err := s.takeRest(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// findReports returns the rulings whose hits are the cost of an earlier request. known is the cache
// of isBudget.
func (s *rateLimit) findReports(ctx context.Context, list []*ruling, known map[limiter.Key]bool) (reports []*ruling) {
	var others []*ruling
	var items []decide.Item
	for _, r := range list {
		switch {
		case s.isBudget(ctx, r, known):
			reports = append(reports, r)
		case r.Limit > 0 && max(r.hits, r.withheld) > 1:
			others = append(others, r)
			items = append(items, decide.Item{Rule: &decide.Rule{Key: r.key, Tier: r.tier}})
		}
	}
	for i, claim := range s.claimReports(ctx, items) {
		if claim.Expected {
			reports = append(reports, others[i])
		}
	}
	return reports
}

// claimReports is decide.Service.ClaimReports within half of the time that ctx has left.
func (s *rateLimit) claimReports(ctx context.Context, items []decide.Item) []decide.Claim {
	if len(items) == 0 {
		return nil
	}
	ctx, cancel := withHalfTheTime(ctx)
	defer cancel()
	return s.Decider.ClaimReports(ctx, items)
}

// withHalfTheTime returns the context for a call that the response can do without. Envoy must get
// that response even if the node that is called hangs.
func withHalfTheTime(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, time.Until(deadline)/2)
}

// markerOf returns the marker of the ruling's rule.
func (s *rateLimit) markerOf(r *ruling) limiter.Key {
	return s.Decider.Hasher.Rule(envoyrules.AppendMarker(nil, r.Domain, r.matched, r.entries))
}

// isBudget reports whether the ruling's rule is always a budget, or any node was asked for it with 0 hits within budgetPeriod. It
// may block to ask the marker's holder; without an answer it returns false. known, which must not be nil, caches these answers by
// marker for one request: that may have a thousand descriptors of one rule.
func (s *rateLimit) isBudget(ctx context.Context, r *ruling, known map[limiter.Key]bool) bool {
	if r.matched != nil && r.matched.Budget {
		return true
	}
	marker := s.markerOf(r)
	if s.markers.has(marker, s.Decider.Now()) {
		return true
	}
	if _, ok := known[marker]; !ok {
		known[marker] = s.askMarker(ctx, r, 0)
	}
	return known[marker]
}

// askMarker counts cost for the marker of the ruling's rule, and reports whether the marker has any units. It returns false if no
// node decides for the marker: the request has its answer without that. A cost of 0 only reads. It blocks for at most half the
// time that ctx has left.
func (s *rateLimit) askMarker(ctx context.Context, r *ruling, cost limiter.Cost) bool {
	tier, err := envoyrules.Tier(markerLimit, budgetPeriod)
	if err != nil {
		return false
	}
	ctx, cancel := withHalfTheTime(ctx)
	defer cancel()
	d, err := s.Decider.CheckRule(ctx, decide.Item{Rule: &decide.Rule{Key: s.markerOf(r), Tier: tier}, Cost: uint32(cost), Explain: true})
	return err == nil && len(d.Windows) > 0 && d.Windows[0].Used > 0
}

// takeRest counts the hits of r, which the limiter has not counted, or what is left if that is less.
// In that case the ruling is over its limit until the rule has units again.
func (s *rateLimit) takeRest(ctx context.Context, r *ruling) error {
	if r.left == 0 {
		return nil
	}
	last, err := s.take(ctx, &decide.Rule{Key: r.key, Tier: r.tier}, r.hits, r.left)
	if err != nil {
		return err
	}
	r.left, r.reset = last.Remaining, last.Reset
	r.over = r.over || !last.all
	if r.over {
		r.remaining, r.wait = 0, last.Reset
	} else {
		r.remaining = last.Remaining
	}
	return nil
}

// taken is the last decision of take.
type taken struct {
	limiter.Decision
	all bool // all hits were counted
}

// take counts hits, or what is left if that is less. left is what the key had at its last decision,
// and is above 0. If others keep taking units meanwhile, it gives up after maxTakes attempts.
func (s *rateLimit) take(ctx context.Context, rule *decide.Rule, hits limiter.Cost, left uint32) (last taken, err error) {
	for try := 0; try < maxTakes && left > 0 && !last.Allowed; try++ {
		cost := min(hits, limiter.Cost(left))
		d, err := s.Decider.CheckRule(ctx, decide.Item{Rule: rule, Cost: uint32(cost)})
		if err != nil {
			return last, err
		}
		last, left = taken{d.Decision, d.Allowed && cost == hits}, d.Remaining
	}
	return last, nil
}
