package limiter

import "time"

// checkBucketFast is checkFast for a tier whose only window is a token bucket.
func (p *partition) checkBucketFast(r *record, tier *Tier, cost Cost, now Instant, d *Decision) bool {
	b, burst := tier.bucket, tier.minLimit
	exactness, half := p.exactness(time.Duration(millis(b.fill)), now)
	if half || uint32(cost) > burst {
		return false
	}
	h := history{record: r, chunks: &p.chunks}
	h.load()
	drops := int64(cost) * b.perUnit
	if c := p.cachedReplayOf(b, r); c != nil && d != nil && c.latest.hasRoom(drops, now) {
		c.latest.spare, c.latest.remaining = c.latest.spare-drops, c.latest.remaining-uint32(cost)
		d.Allowed, d.Exactness = true, exactness
		d.Limit, d.Remaining, d.Reset = burst, c.latest.remaining, c.latest.reset
		p.joinLatestHit(c, &h, tier, uint32(cost), now)
		return true
	}
	h.expire(now)
	k := keyBucket{bucket: b, h: &h, now: now}
	k.update(&p.state)
	if fits := k.level.debt+drops <= b.capacity; !fits || d == nil {
		return fits
	}
	quantum, retention := p.takeFromBucket(&k, tier, uint32(cost))
	d.Allowed, d.Exactness = true, exactness
	d.Limit, d.Remaining = burst, burst-min(b.used(k.level.debt), burst)
	d.Reset = b.wait(k.level.debt, d.Remaining+1)
	if c := p.cachedReplayOf(b, r); c != nil {
		spare := min(b.capacity-k.level.debt, k.untilSummary(p.awaitsRefunds(r)))
		c.latest = latestHit{k.level.tick, spare, quantum, retention, d.Reset, d.Remaining}
	}
	return true
}

// A latestHit has the result of a bucket's latest hit. Nothing refills within a millisecond, so further hits
// in the same millisecond can reuse it instead of computing the level again.
type latestHit struct {
	tick               int64 // ms
	spare              int64 // how many drops fit into the bucket without making a summary due
	quantum, retention int64
	reset              time.Duration
	remaining          uint32
}

func (l *latestHit) hasRoom(drops int64, now Instant) bool {
	return drops <= l.spare && now <= millis(l.tick)
}

// joinLatestHit is takeFromBucket for units for which c.latest has room.
func (p *partition) joinLatestHit(c *cachedReplay, h *history, tier *Tier, units uint32, now Instant) {
	newest := h.newest
	grown := h.add(units, c.latest.quantum, now)
	if p.recorder != nil {
		p.recorder.hit(h.id, units, c.latest.quantum, c.latest.retention, now)
	}
	if h.newest == newest {
		c.newest += units
		h.meta |= cachedBit
	}
	if grown || h.total > p.largest {
		k := p.readBucket(tier.bucket, h, now)
		p.shorten(&k, tier, grown)
	}
}
