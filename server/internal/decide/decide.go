package decide

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/admission"
)

// One is Each for a single item, whose error is the call's.
func (c *Call) One(item Item) (Result, error) {
	var results [1]Result
	if err := c.Each([]Item{item}, results[:]); err != nil {
		return Result{}, err
	}
	return results[0], results[0].Err
}

// Each decides each item by itself, in their order, and sets the result at the same index. It blocks until all are decided, or
// shortly after the Deadline. An item that is wrong or was not decided has an error in its result. If Each itself returns one, no
// result may be used, though items may have been counted. results must be as long as items. The caller still ends the call.
func (c *Call) Each(items []Item, results []Result) error {
	if err := c.admit(items); err != nil {
		return err
	}
	var turn cluster.Turn
	if c.request != nil {
		turn = c.request
	}
	if err := c.StartEach(items, results, turn); err != nil {
		return err
	}
	defer c.noteDenials(items, results)
	return c.FinishEach(results)
}

// StartEach is the half of Each that does not wait for other nodes: it decides what this node can, and defers the rest to
// FinishEach. turn is the one that the call has among other batches, or nil; StartEach shares it and leaves it. The items are not
// needed afterwards. results must be as long as items. Unless it returns an error, the caller must call FinishEach before it uses
// any result. After an error some items may have been counted. The memory of the items' Meters is still used by the results.
func (c *Call) StartEach(items []Item, results []Result, turn cluster.Turn) error {
	if turn != nil {
		defer turn.Leave()
	}
	if err := c.setLength(len(items)); err != nil {
		return err
	}
	if len(items) <= 1 {
		return c.decideInGroups(make([]resolved, 1), items, results, turn)
	}
	return c.decideMany(items, results, turn)
}

// decideMany has the memory for a whole group on its stack. A single check would pay for these 6 KB too, if they were its caller's.
//
//go:noinline
func (c *Call) decideMany(items []Item, results []Result, turn cluster.Turn) error {
	return c.decideInGroups(make([]resolved, cluster.TurnCalls), items, results, turn)
}

// decideInGroups decides the items that this node can decide, len(group) at a time, and defers the others. group is scratch
// memory, and must not be empty. results must be as long as items. turn may be nil; it is shared between groups, which may block.
// The only error is that the call's context has ended: earlier groups stay counted. The caller validates the number of items
// before, leaves turn, and has FinishEach decide the deferred items.
func (c *Call) decideInGroups(group []resolved, items []Item, results []Result, turn cluster.Turn) error {
	now, wall := c.now, c.wall
	for first := 0; first < len(items); first += len(group) {
		if turn != nil && first > 0 {
			turn.Share()
		}
		if c.ctx.Err() != nil {
			return c.expired(c.list != "" && items[0].Rule == nil)
		}
		some := group[:min(len(group), len(items)-first)]
		for i := range some {
			results[first+i] = Result{Err: c.resolve(&some[i], &items[first+i], first+i, nil)}
		}
		if len(items) > 1 { // all decisions of a group have one reading of the clock: their waits are too long by what the group takes
			c.prefetch(some)
			now, wall = c.service.Clock()
			c.renewPermits(now)
		}
		for i := range some {
			c.decideHere(&some[i], &items[first+i], &results[first+i], now, wall)
		}
	}
	return nil
}

// HasDeferred reports whether FinishEach will wait for other nodes or for lookups.
func (c *Call) HasDeferred() bool { return len(c.deferred) > 0 || !c.isPermitted(c.permits.until) }

// FinishEach is the second half of Each, for the results that StartEach had.
func (c *Call) FinishEach(results []Result) error {
	if !c.isPermitted(c.permits.until) && !c.confirm(results) {
		return paused()
	}
	if c.resolver.hasUnfinished {
		c.finishDeferred(results)
	}
	if len(c.deferred) > 0 {
		c.askEach(results)
	}
	return nil
}

// prefetch has the processor load the records of keys that are about to be decided, side by side. It changes nothing, and skips
// items that have no key or are refused. Those may have no tier.
func (c *Call) prefetch(all []resolved) {
	ids := make([]limiter.CheckID, 0, cluster.TurnCalls)
	for i := range all {
		if it := &all[i]; it.key != (limiter.Key{}) && it.refused == limiter.ReasonNone {
			c.service.Table.Expect(it.key)
			if len(it.meters) > 0 {
				c.service.Table.ExpectMeters(it.key, it.tier, it.meters)
			}
			if it.fingerprint.isSet() {
				ids = append(ids, it.checkID())
			}
		}
	}
	c.service.Table.ExpectRepeats(ids)
}

// decideHere sets and records the result r of an item without waiting. If r.Err is set already, it only counts that failure. If
// another node decides, or this one has to wait for others, as for all leases, it appends the item to c.deferred: r is then not
// valid until ask has set it. it is what resolve made of item, and r must be zero but for the error of resolve. now and wall are
// a reading of the node's clock. The caller must check c.permits before it hands r out.
func (c *Call) decideHere(it *resolved, item *Item, r *Result, now limiter.Instant, wall time.Time) {
	switch {
	case r.Err != nil:
		c.recordFailure(item, r.Err)
		return
	case it.unfinished != nil || it.lease != nil && it.refused == limiter.ReasonNone:
		c.deferItem(it, item)
		return
	case it.refused != limiter.ReasonNone:
		it.refuse(r)
	case c.pooled != nil && c.pooled.undecided.Has(it.key.Partition):
		c.deferItem(it, item)
		return
	case c.resolver.hasCompanions(it):
		if !c.decideCompoundHere(it, item, r, now, wall) {
			c.deferItem(it, item)
			c.pooled.undecided.Add(it.key.Partition)
		}
		return
	case it.fingerprint.isSet() && len(it.meters) == 0 && !it.explain && it.sponsor == 0:
		r.Decision = c.service.Cluster.CheckIdempotent(it.key, it.tier, it.cost, it.checkID(), now)
	case it.fingerprint.isSet() || len(it.meters) > 0 || it.sponsor != 0:
		check := limiter.KeyCheck{Key: it.key, Tier: it.tier, Cost: it.cost, Explain: it.explain, ID: it.checkID(), Sponsor: it.sponsor}
		d := c.service.Cluster.CheckMeters(check, it.meters, now)
		r.Decision, r.Windows, r.Meters = d.Decision, d.Windows, it.meters
	case it.explain:
		r.Decision, r.Windows = c.service.Cluster.Explain(it.key, it.tier, it.cost, now)
	default:
		r.Decision = c.service.Cluster.Check(it.key, it.tier, it.cost, now)
	}
	if it.refused == limiter.ReasonNone {
		if r.Exactness == limiter.Undecided {
			c.deferItem(it, item)
			c.pooled.undecided.Add(it.key.Partition)
			return
		}
		r.partition = it.key.Partition
		c.permits.add(r.partition, r.Permit)
	}
	c.record(it, item, r, decidedBy{wall: wall})
}

// refuse sets r, which must be zero, to the denial of an item whose key the policy refuses, with it.refused as the reason. It
// records nothing.
func (it *resolved) refuse(r *Result) {
	var wait time.Duration
	if it.refused == limiter.ReasonLookupPending {
		wait = contract.LookupRetryAfter
	}
	r.NotACustomer = it.notACustomer
	if r.Meters = it.meters; it.lease == nil || it.lease.HasCost || len(it.meters) > 0 {
		r.Decision = limiter.Decision{Reason: it.refused, Exactness: limiter.Exact, Limit: limitOf(it.tier), Reset: wait, RetryAfter: wait, Permit: math.MaxInt64}
	}
	if it.lease != nil {
		r.Lease = &Lease{Reason: it.refused, Exactness: limiter.Exact, RetryAfter: wait}
		if it.tier != nil {
			r.Lease.Limit = runLimitOf(it.tier)
		}
	}
}

// ask has the cluster decide all deferred items, and sets results at each item's place, with Err if there is no decision. It
// blocks until shortly after the Deadline at most. With together, all are allowed or none, and the caller must record the
// results; else ask does. forwarded says that another node has decided one at least. Call it once: c.deferred is not emptied.
func (c *Call) ask(results []Result, together bool) (forwarded bool) {
	if len(c.deferred) == 0 {
		return false
	}
	var answers []peer.Answer
	if together {
		answers = c.askAll(c.deferredCalls(nil))
	} else {
		answers = c.service.Cluster.Ask(c.ctx, c.deferredCalls(c.flow()))
	}
	wall := c.service.Now()
	var rejection error // the same for all checks of a batch that are rejected
	late := c.whyUndecidedInBatch(answers)
	for i := range answers {
		d, a := &c.deferred[i], &answers[i]
		r, item := &results[d.place], &Item{RequestID: d.requestID}
		forwarded = forwarded || a.Forwarded
		cause := rejectionIn(a, late)
		switch {
		case c.list != "" && !together && d.lease == nil && !d.ofRule && cause != admission.Admitted:
			if rejection == nil {
				rejection = withRetryDelay(c.reject(cause))
			}
			*r = Result{Err: rejection}
		default:
			*r = c.resultOf(&d.resolved, a)
		}
		switch {
		case together, d.second:
		case r.Err != nil:
			c.recordFailure(item, r.Err)
		case d.lease == nil || d.lease.Kind == peer.Acquire: // renewals and releases decide nothing about a request
			c.record(&d.resolved, item, r, decidedBy{wall: wall, other: a.Forwarded})
		}
	}
	return forwarded
}

// whyUndecidedInBatch returns the cause of rejection for a batch's undecided answers, or Admitted if
// they are no rejections.
func (c *Call) whyUndecidedInBatch(answers []peer.Answer) admission.Outcome {
	isUndecided := func(a peer.Answer) bool { return a.Undecided }
	if c.list != "" && slices.ContainsFunc(answers, isUndecided) && c.service.WhyUndecided() == "" {
		return c.whyLate()
	}
	return admission.Admitted
}

// resultOf returns the cluster's answer for an item as a result that is not recorded yet.
func (c *Call) resultOf(it *resolved, a *peer.Answer) Result {
	switch {
	case a.Undecided || a.Unknown || a.Err != nil:
		return Result{Err: c.errorOf(a, it.origin)}
	case it.lease != nil:
		return c.leaseResult(it, a)
	}
	return Result{Decision: a.Decision, Windows: a.Windows, Meters: a.Meters}
}

// decidedBy says when an item was decided, and by whom.
type decidedBy struct {
	wall  time.Time
	other bool // another node has decided
	// overruled says that the item passes, but another one that it was decided together with does not. Nothing was decided for it then.
	overruled bool
}

// record completes a result for the caller, and counts, logs and traces it. Here a shadow tier's denial becomes an allowance. It
// sets the times, Per and the cause of a denial in r. Call it once for each result without an error. Of item it needs only RequestID and Key,
// which may be empty. Follow-ups and overruled items are not counted as decisions.
func (c *Call) record(it *resolved, item *Item, r *Result, by decidedBy) {
	counters := c.countersOf(it.tier)
	if it.expectsReport && r.Allowed && !by.overruled {
		c.service.Table.Reports().Expect(it.key, c.now)
	}
	if it.refused == limiter.ReasonNone && it.tier.Shadow() {
		c.liftShadow(it, r, by.overruled)
	} else if r.Lease != nil && r.Lease.Granted {
		r.Lease.Reason = limiter.ReasonNone // the holder's policy may have the tier as a shadow already
	}
	if it.plan.Counts == account.FallbackCount {
		c.resolver.amendFallback(it, r)
	}
	if by.other && c.reportsRoutes && it.refused == limiter.ReasonNone {
		r.HasRoute, r.Route = true, it.key.Partition
	}
	if it.refused == limiter.ReasonNone {
		c.resolver.describeTier(it, r)
	}
	mayHide := r.Limit == limiter.MaxLimit || r.Windows != nil || r.Meters != nil || r.Lease != nil
	if mayHide && it.refused == limiter.ReasonNone && !it.ofRule { // the port computes with a rule's numbers
		r.hideAbsentLimits(it.tier)
	}
	r.DecidedAt = by.wall.UnixNano()
	r.ResetUnix = resetUnix(r.DecidedAt, &r.Decision)
	if it.period {
		r.Per = it.periodOf(r)
	}
	passes, why, _ := r.Verdict()
	if !passes {
		r.Subject, r.DeniedCalendar = it.subject, it.deniedCalendar(r)
		r.delayEarlyRetry(settlingTime())
	}
	if by.overruled || c.followUp || it.asksAgain || it.notACustomer || it.hasOnlyQuotas && passes {
		return
	}
	if r.Lease != nil {
		c.tally.Add(counters.counts.Acquisitions(c.stripe, why, r.Lease.Exactness))
	} else {
		c.tally.Add(counters.counts.Checks(c.stripe, &r.Decision))
	}
	if n := c.busy.Pick(c.service.Requests); n > 0 && (it.cost > 0 || it.lease != nil || len(it.meters) > 0) && !it.readsUsage() {
		c.addTo(c.service.Requests, it, "", n)
	}
	if why != limiter.ReasonNone && !it.readsUsage() {
		c.recordLimited(it, r, why)
	}
	if len(r.Meters) > 0 {
		c.recordMeters(counters.counts, r, passes)
	}
	if !passes && !it.ofRule && !it.readsUsage() && counters.denials.due(why, c.wall) {
		c.logDenial(it, item, r)
	}
	if c.span != nil {
		c.span.Decided(outcomeOf(it, r, by.other))
	}
}

// periodOf returns the length of the window that the limit in r is of, 0 if none was consulted. r must be the item's decision,
// with its Windows if the tier has several.
func (it *resolved) periodOf(r *Result) time.Duration {
	if it.refused != limiter.ReasonNone || r.Limit == 0 {
		return 0
	}
	for _, w := range r.Windows {
		if w.Limit == r.Limit && (w.Remaining == r.Remaining || !r.Allowed) {
			return w.Per
		}
	}
	if windows := it.tier.Windows(); len(windows) > 0 { // the key's leader may have another policy
		return windows[0].Per
	}
	return 0
}

// deniedCalendar returns the kind of calendar window whose period must end before the item passes.
// r is the item's denial.
func (it *resolved) deniedCalendar(r *Result) sluicev1.Calendar {
	if r.Reason != limiter.ReasonRateLimited || !r.HasCalendarReset() {
		return sluicev1.Calendar_CALENDAR_UNSPECIFIED
	}
	tier, limit := it.tier, r.Limit
	if m := r.Meters.Denier(&r.Decision); m != nil {
		tier, limit = cmp.Or(tier.Meter(m.Name), tier), m.Limit
	}
	var day, month uint32 // their limits
	for _, w := range tier.Windows() {
		switch w.Per {
		case limiter.CalendarDay:
			day = w.Limit
		case limiter.CalendarMonth:
			month = w.Limit
		}
	}
	longestDay := 24 * time.Hour
	if tier.Zone() != nil && limit == day {
		longestDay += time.Hour // the clocks may go back
	}
	// On a month's last day both windows end at once. The one with less left is then the cause.
	if day == 0 || month != 0 && (r.RetryAfter > longestDay || limit == month) {
		return sluicev1.Calendar_CALENDAR_MONTH
	}
	return sluicev1.Calendar_CALENDAR_DAY
}
