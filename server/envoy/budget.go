package envoy

import (
	"context"
	"sync"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/decide"
	"github.com/overten/sluice/server/envoy/rules"
)

// A budget is a rule that is also asked with a hits_addend of 0: a request looks first, and Envoy reports its cost at the end of the
// stream. Hits that do not fit a budget take what is left. Otherwise a budget would never run out, as Envoy ignores that answer. On
// other rules a refused request takes nothing, or a client that retries would never pass.
//
// Nothing marks a report, and it may reach another node than its look. So a look also counts a unit for a key that stands for the
// rule, its marker. All nodes can read that key, and it outlives reloads and restarts as all counts do.

const (
	budgetPeriod = rules.Day   // a rule is a budget for so long after a look
	markEvery    = time.Minute // a node counts one look for a marker in this time
	markerLimit  = 10_000_000  // more than all nodes count for a marker in budgetPeriod
	maxMarkers   = 100_000     // a node remembers so many; then it forgets all
	maxTakes     = 8           // how often a report tries to take what is left, while others take it too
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

// settleBudgets counts a unit for the marker of each rule that the request asks with 0 hits, if that is due. A budget is a rule
// that is also asked with 0 hits. If a descriptor has several hits that do not fit a budget, they take what is left of it. With
// together, which is the policy's envoy.together, the request's other budgets then count their withheld hits too. Call it after
// decideRulings. It blocks for the limiter and updates all; after an error some hits may be counted.
func (s *rateLimit) settleBudgets(ctx context.Context, all []ruling, together bool) error {
	overdrawn, known := false, make(map[limiter.Key]bool)
	for i := range all {
		r := &all[i]
		if r.activeRule == nil || r.Unlimited || r.charge {
			continue
		}
		if r.looks && s.markers.due(s.markerOf(r), s.Decider.Now()) {
			s.askMarker(ctx, r, 1)
		}
		if r.over && r.hits > 1 && (r.left > 0 || together) && s.isBudget(ctx, r, known) {
			overdrawn = true
			if err := s.takeRest(ctx, r); err != nil {
				return err
			}
		}
	}
	for i := range all {
		if r := &all[i]; overdrawn && r.withheld > 0 && s.isBudget(ctx, r, known) {
			r.hits = r.withheld
			if err := s.takeRest(ctx, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// markerOf returns the marker of the ruling's rule.
func (s *rateLimit) markerOf(r *ruling) limiter.Key {
	return s.Decider.Hasher.Rule(rules.AppendMarker(nil, r.Domain, r.matched, r.entries))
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
	tier, err := rules.Tier(markerLimit, budgetPeriod)
	if err != nil {
		return false
	}
	if deadline, ok := ctx.Deadline(); ok { // Envoy must get that answer even if the marker's node hangs
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	d, err := s.Decider.CheckRule(ctx, decide.Item{Rule: &decide.Rule{Key: s.markerOf(r), Tier: tier}, Cost: uint32(cost), Explain: true})
	return err == nil && len(d.Windows) > 0 && d.Windows[0].Used > 0
}

// takeRest counts the hits of r, which the limiter has not counted, or what is left if that is less. In that case the ruling is
// over its limit until the budget has units again. r must be a decided ruling of a budget with a limit above 0; if r.left is 0,
// nothing happens. takeRest blocks for the limiter, and updates r. If others take units meanwhile it tries maxTakes times, and
// then counts nothing and returns nil.
func (s *rateLimit) takeRest(ctx context.Context, r *ruling) error {
	for try := 0; try < maxTakes && r.left > 0; try++ {
		cost := min(r.hits, limiter.Cost(r.left))
		d, err := s.Decider.CheckRule(ctx, decide.Item{Rule: &decide.Rule{Key: r.key, Tier: r.tier}, Cost: uint32(cost)})
		if err != nil {
			return err
		}
		r.left, r.reset = d.Remaining, d.Reset
		if r.over = r.over || !d.Allowed || cost < r.hits; r.over {
			r.remaining, r.wait = 0, d.Reset
		} else {
			r.remaining = d.Remaining
		}
		if d.Allowed {
			break
		}
	}
	return nil
}
