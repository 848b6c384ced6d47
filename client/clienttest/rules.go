package clienttest

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/client"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A tier has the limits of the contract: units in a minute, and runs at the same time.
type tier struct{ units, runs uint32 }

// tierOf returns the limits of the tier pro or enterprise, and those of free for any other name. But a name that begins with
// an equals sign is the text of [client.Limits]: the tier then has their runs, and their smallest limit.
func tierOf(name string) tier {
	if limits, ok := strings.CutPrefix(name, "="); ok {
		return tierOfLimits(limits)
	}
	switch name {
	case "pro":
		return tier{60, 10}
	case "enterprise":
		return tier{600, 50}
	}
	return tier{10, 2}
}

// tierOfLimits returns the tier for limits such as 60/1m,1000/1h;5, without the leading equals sign. Its units are the
// smallest limit of the windows, whatever their periods. It ignores meters. A missing or unreadable number counts as 0.
func tierOfLimits(limits string) tier {
	windows, runs, _ := strings.Cut(limits, ";")
	runs, _, _ = strings.Cut(runs, ";")
	number := func(s string) uint32 {
		n, _ := strconv.ParseUint(s, 10, 32)
		return uint32(n)
	}
	of := tier{units: math.MaxUint32, runs: number(runs)}
	for window := range strings.SplitSeq(windows, ",") {
		limit, _, _ := strings.Cut(window, "/")
		of.units = min(of.units, number(limit))
	}
	return of
}

// runWait is the RetryAfter of a run that gets no slot. Nodes guess it too, as a run may end at any time.
const runWait = 5 * time.Second

// rules are what the test has set for a key, and what was counted since. Zero rules allow everything.
type rules struct {
	reason client.Reason // why everything is denied; NotDenied: it is not
	wait   time.Duration // RetryAfter of these denials; 0: none

	units   *uint32 // that may pass in a minute; nil: any number
	counted uint32  // of them; more than units if a run cost more than it had reserved
	runs    *uint32 // at a time; nil: any number
}

// decide decides a request, and adds its cost to r.counted if it is allowed and the test has set a limit. noSlot says that
// it is a run for which there is no slot: then it is denied and takes nothing. The meters are left to the caller, who must
// hold the Limiter's mu.
func (r *rules) decide(req *sluicev1.CheckRequest, noSlot bool) *sluicev1.Decision {
	cost, limit := costOf(req), tierOf(req.GetTier()).units
	left := limit
	if r.units != nil {
		limit, left = *r.units, *r.units-min(r.counted, *r.units)
	}
	d := &sluicev1.Decision{Limit: limit, Remaining: left, Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
	switch {
	case r.reason != client.NotDenied:
		d.Remaining = 0
		if r.reason == client.KeyUnknown || r.reason == client.LookupPending {
			d.Limit = 0 // such a key has no tier
		}
		refuse(d, r.reason, r.wait)
	case r.units != nil && cost > limit:
		refuse(d, client.CostExceedsLimit, 0)
	case r.units != nil && max(cost, 1) > left && (cost > 0 || len(req.GetMeters()) == 0):
		refuse(d, client.RateLimited, time.Minute)
	case noSlot:
		refuse(d, client.ConcurrencyLimited, 0)
	default:
		d.Allowed = true
		d.Remaining -= min(cost, left)
		if r.units != nil {
			r.counted += cost
		}
	}
	if r.reason == client.NotDenied && d.RetryAfterMs == nil && d.GetRemaining() < limit {
		d.ResetAfterMs = millis(time.Minute)
	}
	if req.GetExplain() {
		d.Windows = []*sluicev1.WindowState{{
			Limit: limit, PerMs: millis(time.Minute), Used: limit - d.GetRemaining(), Remaining: d.GetRemaining(),
			ResetAfterMs: d.GetResetAfterMs(), RetryAfterMs: d.RetryAfterMs,
		}}
	}
	return d
}

// refuse makes d a denial for this reason. wait is 0 if no wait helps.
func refuse(d *sluicev1.Decision, reason client.Reason, wait time.Duration) {
	d.Reason = sluicev1.Reason(reason)
	if wait > 0 {
		d.ResetAfterMs, d.RetryAfterMs = millis(wait), new(millis(wait))
	}
}

// grant decides whether a run may start while its key has inUse others, and counts its units if so. The lease is left to the
// caller. The caller must hold the Limiter's mu. A request with WithoutSlot needs no free slot.
func (r *rules) grant(req *sluicev1.AcquireRequest, inUse uint32) *sluicev1.AcquireResponse {
	res := &sluicev1.AcquireResponse{
		InUse: inUse, Limit: max(tierOf(req.GetTier()).runs, inUse+1), Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
	}
	if r.runs != nil {
		res.Limit = *r.runs
	}
	noSlot := inUse >= res.GetLimit() && !req.GetWithoutSlot()
	if req.RequestCost != nil || r.reason != client.NotDenied {
		check := &sluicev1.CheckRequest{Tier: req.GetTier(), Cost: new(req.GetRequestCost()), Meters: req.GetMeters(), Explain: req.GetExplain()}
		d := r.decide(check, noSlot)
		if req.RequestCost != nil {
			res.Decision = d
		}
		res.Reason, res.RetryAfterMs = d.GetReason(), d.RetryAfterMs
	} else if noSlot {
		res.Reason = sluicev1.Reason_REASON_CONCURRENCY_LIMITED
	}
	switch {
	case res.GetReason() == sluicev1.Reason_REASON_UNSPECIFIED:
		res.Granted, res.InUse = true, inUse+1
	case res.GetReason() == sluicev1.Reason_REASON_CONCURRENCY_LIMITED && res.GetLimit() > 0: // else no slot ever is free
		res.RetryAfterMs = new(millis(runWait))
	}
	return res
}

// costOf returns the units that a check takes: 1 if it does not say.
func costOf(req *sluicev1.CheckRequest) uint32 {
	if req.Cost == nil {
		return 1
	}
	return req.GetCost()
}

// millis returns d in milliseconds, rounded up.
func millis(d time.Duration) uint32 { return uint32((d + time.Millisecond - 1) / time.Millisecond) }
