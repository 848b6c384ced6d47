package decide

import (
	"cmp"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/topkeys"
	"github.com/overten/sluice/server/metrics"
)

// This file has what metrics, the log and sluice top learn of the less usual results. Call.record has those of every decision.

// The shortest times between two log lines of a kind.
const (
	denialEvery      = time.Second // for each tier and reason
	refusalEvery     = 10 * time.Second
	unknownTierEvery = time.Minute // for each name
	maxUnknownTiers  = 64          // names remembered; those beyond are logged without their name
)

// requestIDOf returns the request id under which the log has an item; "" if there is none. The id that came with an item of a batch is
// validated only here, as few are logged.
func (c *Call) requestIDOf(item *Item) string {
	if c.list != "" && contract.ValidRequestID(item.RequestID) && !contract.TellsKey(item.RequestID, item.Key) {
		return strings.Clone(item.RequestID) // its memory is used again for other requests, with their keys, and a log may write later
	}
	return c.id
}

// recordFailure counts an item of a list whose result is an error, and logs it if the item has a request id of its own. Call it
// once for each such item. It does nothing in a call without a list, whose error End counts.
func (c *Call) recordFailure(item *Item, err error) {
	if c.list == "" {
		return // the error is the call's
	}
	if item.RequestID != "" {
		LogFailure(c.ctx, c.service.Log, "check failed", c.method.String(), c.requestIDOf(item), err)
	}
	code := status.Code(err)
	if c.failures++; c.failures == 1 {
		c.failure = code
	}
	c.tally.Add(c.service.Metrics.Part(c.stripe, c.method, code))
}

// recordLimited counts a denial for its key, if the key's own limits were the reason, so that operators see which keys are denied
// most. Only some denials are counted, each for several. why is the reason of r's Verdict; for other reasons, ReasonNone
// included, it does nothing.
func (c *Call) recordLimited(it *resolved, r *Result, why limiter.Reason) {
	switch why {
	case limiter.ReasonRateLimited, limiter.ReasonConcurrencyLimited, limiter.ReasonCostExceedsLimit:
		if denials := c.denied.Pick(c.service.TopKeys); denials > 0 {
			c.addTo(c.service.TopKeys, it, r.DeniedBy(), denials)
		}
	}
}

// addTo adds n to the count of an item's key in s, unless the policy refuses the key: then it has no identity. meter is
// the one that denied, if any.
func (c *Call) addTo(s *topkeys.Sketch, it *resolved, meter string, n uint32) {
	if it.refused == limiter.ReasonNone {
		name := topkeys.Name{ID: it.key.ID, Partition: it.key.Partition, SHA256: it.hashOfCount(), TierRef: cmp.Or(it.tier.Meter(meter), it.tier).Ref()}
		name.Quota = it.tier.Quota()
		s.Add(&name, policy.TierLabel(it.tier.Name()), n, c.wall)
	}
}

// recordMeters adds the meters of r to of, the metrics of the item's tier. passes is the first result of r.Verdict. If it is
// true, their units are counted, except for a run that joined its lease; else one denial for the meter that denied, if one did.
func (c *Call) recordMeters(of *metrics.Tier, r *Result, passes bool) {
	kind := metrics.Checked
	switch {
	case !passes:
		if name := r.DeniedBy(); name != "" && name != contract.Requests {
			c.meterCounts(of, name).Denied(c.stripe)
		}
		return
	case r.Repeat || r.Lease != nil && r.Lease.Joined: // it has taken nothing
		return
	case r.Lease != nil:
		kind = metrics.Reserved
	}
	c.recordUnits(of, kind, r.Meters)
}

// recordSettled counts what the release of a lease says was used of meters.
func (c *Call) recordSettled(lease limiter.LeaseRef, used limiter.Meters) {
	of := c.rules.calls
	if tier, ok := c.rules.policy.Tier(c.rules.tierNames[lease.Tier]); ok {
		of = c.countersOf(tier)
	}
	c.recordUnits(of.counts, metrics.Settled, used)
}

func (c *Call) recordUnits(of *metrics.Tier, kind metrics.UnitKind, meters limiter.Meters) {
	for i := range meters {
		c.meterCounts(of, meters[i].Name).Add(c.stripe, kind, meters[i].Cost)
	}
}

// meterCounts returns the counters of a meter in a tier. All names that only calls define share theirs: else callers could make any number.
func (c *Call) meterCounts(of *metrics.Tier, name string) *metrics.Meter {
	if m := of.FindMeter(name); m != nil {
		return m
	}
	own, _ := c.rules.policy.Meter(name)
	return of.Meter(cmp.Or(own, policy.CallLimitsLabel))
}

// nameOf returns the name of an item's key, for the log. If there is none it returns the zero Attr, which a log leaves out.
func (r *resolver) nameOf(it *resolved) slog.Attr {
	name := cmp.Or(r.rules.policy.KeyName(it.listed), r.rules.names.Name(it.key.ID))
	if it.plan.IsLookedUp() {
		name = cmp.Or(lookedUpName(r.service.Lookups, it), name)
	}
	if name != "" {
		return slog.String("name", name)
	}
	return slog.Attr{}
}

// recordUnknownTier counts and logs an item that fails as the policy lacks the tier name, or refuses such limits, or as the item
// names none ("") and there is no default. name is the item's Tier as the caller sent it. It logs once in unknownTierEvery at
// most for each name. A gateway that lets requests pass when their checks fail would otherwise limit no key of a removed tier,
// and nobody would notice.
func (r *resolver) recordUnknownTier(name string) {
	why, msg := metrics.UnknownTier, "calls are failing because their tier is not in the policy: add the tier to the policy, "+
		"or fix the gateway's configuration"
	switch {
	case name == "":
		why, msg = metrics.MissingTier, "calls are failing because they specify no tier and the policy has no default_tier: set default_tier, "+
			"or send a tier with each call"
	case policy.IsCallLimits(name):
		why, msg = metrics.RefusedLimits, "calls are failing because their per-request limits are invalid or not allowed by the policy's "+
			"call_limits: see the error that the caller receives"
	}
	r.service.Metrics.TierFailed(why)
	var lines *throttle.Throttle
	if name = policy.TierLabel(name); why != metrics.UnknownTier {
		lines = r.service.tierLines.Of(name, maxUnknownTiers+2) // these two names always have room
	} else if policy.Showable(name) {
		lines = r.service.tierLines.Of(name, maxUnknownTiers)
	}
	if lines == nil {
		name, lines = "(not shown)", &r.service.otherTierLines
	}
	r.service.Recent.Report(diagnosis.CallsFailing, msg+" (tier: "+strconv.Quote(name)+")")
	if calls := lines.Count(r.service.Now(), unknownTierEvery); calls > 0 {
		r.service.Log.LogAttrs(r.ctx, slog.LevelWarn, msg, slog.String("tier", strings.Clone(name)), slog.String("call", r.method.String()), slog.Int64("calls", calls))
	}
}

// recordUnknownMeter counts and logs an item that fails as nothing defines a meter that it names, for the reason of recordUnknownTier.
func (r *resolver) recordUnknownMeter(name string) {
	r.service.Metrics.TierFailed(metrics.UnknownMeter)
	msg := "calls are failing because the policy does not define " + policy.ShowMeter(name) + ": add the meter to a tier, or fix the caller"
	r.service.Recent.Report(diagnosis.CallsFailing, msg)
	if calls := r.service.meterLines.Count(r.service.Now(), unknownTierEvery); calls > 0 {
		r.service.Log.LogAttrs(r.ctx, slog.LevelWarn, msg, slog.String("call", r.method.String()), slog.Int64("calls", calls))
	}
}

// denialLines limits how often the log has a line about a tier's denials. Metrics count them anyway, so that a denial costs one atomic
// load here.
type denialLines struct {
	tier string
	by   [limiter.MaxReasons]struct {
		lines  throttle.Throttle
		logged atomic.Uint64 // how many of the counted denials were in a line's number
	}
}

// newDenialLines returns those of a tier. The denials that counts has already will be in no line.
func newDenialLines(tier string, counts *metrics.Tier) *denialLines {
	d := &denialLines{tier: tier}
	for why := range d.by {
		d.by[why].logged.Store(counts.Denials(limiter.Reason(why)))
	}
	return d
}

// due reports whether the log gets a line about a denial. Then the caller must log it.
func (d *denialLines) due(why limiter.Reason, now time.Time) bool {
	return d.by[why%limiter.MaxReasons].lines.Due(now, denialEvery)
}

// logDenial logs a denial that was due, with the number of denials of its tier and reason since the last line. Those that are
// counted at the same moment may be in the next line's number. Call it only after denialLines.due has returned true, and after r
// was added to c.tally, which it flushes.
func (c *Call) logDenial(it *resolved, item *Item, r *Result) {
	_, why, wait := r.Verdict()
	of := c.countersOf(it.tier)
	c.tally.Flush()
	counted := of.counts.Denials(why)
	attrs := []slog.Attr{slog.String("call", c.method.String()), slog.String("tier", of.denials.tier), slog.String("reason", sluicev1.Reason(why).String())}
	if wait > 0 {
		attrs = append(attrs, slog.Duration("retry_after", wait))
	}
	if it.refused == limiter.ReasonNone {
		attrs = append(attrs, slog.String("identity", it.key.ID.String()))
	}
	attrs = append(attrs, c.resolver.nameOf(it))
	add := func(name, value string) {
		if value != "" {
			attrs = append(attrs, slog.String(name, value))
		}
	}
	add("meter", r.DeniedBy())
	add("request_id", c.requestIDOf(item))
	if it.lease != nil {
		add("run_id", it.lease.RunID)
		add("task_id", it.lease.TaskID)
	}
	attrs = append(attrs, slog.Int64("denials", max(1, int64(counted-of.denials.by[why%limiter.MaxReasons].logged.Swap(counted)))))
	c.service.Log.LogAttrs(c.ctx, slog.LevelInfo, "denied", attrs...)
}
