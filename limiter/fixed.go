package limiter

import "time"

// This file decides by a fixed window. Its periods begin at the multiples of its length on the wall clock,
// and it counts the hits of the key's ordinary history since then.
//
// Before the first hit of a period, a summary drops those of earlier ones. So as a rule, all hits of a
// history belong to one period. That tells where a hit near a boundary belongs after a handoff, when ticks
// have shifted a little and the new holder has another clock.

// maxSkew is by how much two nodes may disagree on whether a hit came before a boundary.
const maxSkew = 250 * time.Millisecond

// skewOf returns maxSkew, or less for a fixed window with a short period of per milliseconds.
func skewOf(per int64) Instant { return min(millis(per)/4, Instant(maxSkew)) }

// A fixedPeriod is one period of a fixed window. The end is not part of it.
type fixedPeriod struct{ start, end Instant }

// fixedPeriodAt returns the period of per milliseconds that contains now.
func (c wallClock) fixedPeriodAt(now Instant, per int64) fixedPeriod {
	length := millis(per)
	start := now - ((now-c.epoch)%length+length)%length
	return fixedPeriod{start, start + length}
}

// fixedBoundary returns the end of p, or the zero Boundary if that is not a whole second.
func (c wallClock) fixedBoundary(p fixedPeriod) Boundary {
	if unix := p.end.Sub(c.epoch); unix%time.Second == 0 {
		return Boundary{Unix: uint32(unix / time.Second)}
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
	current := t.wallClock(nil).fixedPeriodAt(now, tier.fixedPer)
	if more.acquired < current.start {
		return
	}
	h := p.history(p.find(id))
	if h.expire(now); !p.read { // a state that is being merged keeps its entries
		p.dropEarlierPeriods(&h, tier, h.usedIn(current), now)
	}
	p.countMore(h.record, more.units, tier.quantum, tier.longest, now)
}
