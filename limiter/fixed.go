package limiter

import "time"

// This file decides by a fixed window. Its periods begin at the multiples of its length on the clock of
// the tier's time zone, and it counts the hits of the key's ordinary history since then.
//
// Before the first hit of a period, a summary drops those of earlier ones. So as a rule, all hits of a
// history belong to one period. That tells where a hit near a boundary belongs after a handoff, when ticks
// have shifted a little and the new holder has another clock.

// maxSkew is by how much two nodes may disagree on whether a hit came before a boundary.
const maxSkew = 250 * time.Millisecond

// skewOf returns maxSkew, or less for a fixed window with a short period of per milliseconds.
func skewOf(per int64) Instant { return min(millis(per)/4, Instant(maxSkew)) }

// A fixedPeriod is one period of a fixed window. The end is not part of it.
type fixedPeriod struct {
	start, end Instant
	offset     int32 // how many seconds the time zone is ahead of UTC at end
}

// fixedPeriodAt returns the period of per milliseconds that contains now.
func (c wallClock) fixedPeriodAt(now Instant, per int64) fixedPeriod {
	if c.zone == nil {
		return c.regularPeriodAt(now, millis(per), 0)
	}
	change := c.zone.changeNear(int64(now.Sub(c.epoch) / oneDay))
	if change.before == change.after {
		return c.regularPeriodAt(now, millis(per), change.after)
	}
	return c.periodNearChange(now, millis(per), change)
}

// regularPeriodAt returns the period that contains now on a clock that is always offset seconds ahead of UTC.
func (c wallClock) regularPeriodAt(now, length Instant, offset int32) fixedPeriod {
	local := (now - c.epoch).Add(time.Duration(offset) * time.Second)
	start := now - (local%length+length)%length
	return fixedPeriod{start, start + length, offset}
}

// periodNearChange returns the period that contains now on a day on which the clocks change.
//
// The period that is running at the change ends at the multiple on the new clock that is nearest to its
// regular end, but not before the change. So it and the next period last from a half to one and a half
// times their usual length. If the length divides the change, as an hour usually does, both keep it.
func (c wallClock) periodNearChange(now, length Instant, change *clockChange) fixedPeriod {
	at := c.epoch.Add(time.Duration(change.unix) * time.Second)
	running := c.regularPeriodAt(at-1, length, change.before)
	if now < running.start {
		return c.regularPeriodAt(now, length, change.before)
	}
	// Of two that are equally near, take the earlier if the clocks go forward, and the later if they go back.
	latest := running.end + length/2
	if change.after > change.before {
		latest--
	}
	running.end, running.offset = max(c.regularPeriodAt(latest, length, change.after).start, at), change.after
	if now < running.end {
		return running
	}
	next := c.regularPeriodAt(now, length, change.after)
	next.start = max(next.start, running.end)
	return next
}

// longestFixedPeriod returns how many milliseconds a period of per can last in a time zone, which may be
// nil. Clocks change by multiples of half an hour.
func longestFixedPeriod(per int64, location *time.Location) int64 {
	if location == nil || (30*time.Minute).Milliseconds()%per == 0 {
		return per
	}
	return per + (per+1)/2
}

// fixedBoundary returns the end of p, or the zero Boundary if that is not a whole second.
func (c wallClock) fixedBoundary(p fixedPeriod) Boundary {
	if unix := p.end.Sub(c.epoch); unix%time.Second == 0 {
		return Boundary{uint32(unix / time.Second), p.offset}
	}
	return Boundary{}
}

// remainder returns how long p still lasts, rounded up to milliseconds.
func (p fixedPeriod) remainder(now Instant) time.Duration { return roundUp(p.end.Sub(now)) }

// usedIn returns how many units of h belong to p, the current period.
func (h *history) usedIn(p fixedPeriod) uint32 {
	if h.total == 0 || h.lastHit < p.start {
		return 0
	}
	before, after := p.start-millis(h.oldest), h.lastHit-p.start
	skew := skewOf((p.end - p.start).floorMillis())
	if before <= 0 || before <= skew && before < after {
		return h.total
	}
	used := h.total - h.find(span{ms: uint32(p.start.ceilMillis() - 1 - h.oldest)}).end.units
	if after <= skew && used < h.total-used {
		return 0
	}
	return used
}

// dropEarlierPeriods prepares h for a hit of tier in the period in which it has so many units.
func (p *partition) dropEarlierPeriods(h *history, tier *Tier, used uint32, now Instant) {
	if h.total > used {
		p.summarize(h, &summary{kept: used, head: timeline{retention: tier.longest}}, now)
	}
}

// leaseTimes returns Lease.Acquired and Taken.Period for units that are taken at now, so that they can be
// given back until p ends and no longer. A period can't be shorter than MinPer, so a lease of the last
// moments is dated a little earlier.
func (p fixedPeriod) leaseTimes(now Instant) (acquired Instant, period uint32) {
	acquired = min(now, p.end.Add(-MinPer))
	return acquired, uint32((p.end - acquired).floorMillis())
}

// settleInFixed counts units that a lease has used beyond what it took, in the fixed window of tier. As in a
// calendar window they belong to the period of the acquisition, so they don't count once that has ended.
func (t *Table) settleInFixed(p *partition, id Identity, tier *Tier, more excess, now Instant) {
	current := t.wallClock(tier.zone).fixedPeriodAt(now, tier.fixedPer)
	if more.acquired < current.start {
		return
	}
	h := p.history(p.find(id))
	if h.expire(now); !p.read { // a state that is being merged keeps its entries
		p.dropEarlierPeriods(&h, tier, h.usedIn(current), now)
	}
	p.countMore(h.record, more.units, tier.quantum, tier.longest, now)
}
