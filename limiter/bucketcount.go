package limiter

import "math/bits"

// This file counts in a token bucket, and keeps its history short. bucket.go has the arithmetic.
//
// A bucket that never fills depends on hits of any age, but a history expires. So before the start of such
// a busy time would expire, a summary replaces the older entries by one that leaves the same level.
//
// What holds:
//   - After each hit, the history is kept until the bucket is full again.
//   - A summary changes no decision, except for what bucket.head says.
//   - A summary leaves the entries since the oldest lease that can give units back. So a refund makes it as
//     if those units had never been taken, and never returns what the bucket has already refilled.
//   - Unless a history has manyChunks, a summary leaves the entries of the last fill time that still matter.
//     So merges find them at their real times.

// manyChunks is the length from which a history is shortened by all means.
const manyChunks = 32

// A keyBucket is the token bucket of one key at one instant. It is valid while the partition is locked and
// nothing else changes the history.
type keyBucket struct {
	*bucket
	h      *history
	now    Instant
	replay replay
	level  level // at now
}

// readBucket returns the bucket of the key with the history h, from which expired entries must have been
// dropped.
func (s *state) readBucket(b *bucket, h *history, now Instant) keyBucket {
	k := keyBucket{bucket: b, h: h, now: now}
	k.update(s)
	return k
}

// update finds the level that follows from the history, which belongs to s.
func (k *keyBucket) update(s *state) {
	if k.h.total == 0 {
		k.replay, k.level = replay{}, level{}
		return
	}
	s.loadReplay(&k.replay, k.bucket, k.h, k.now)
	k.level = k.at(k.replay.level(k.bucket, k.h), k.now.ceilMillis())
}

// takeFromBucket counts units, which must fit, in the bucket of tier. It updates k, and records the hit
// for the copies. The key must have a record. It returns the quantum and the retention of the hit.
func (p *partition) takeFromBucket(k *keyBucket, tier *Tier, units uint32) (quantum, retention int64) {
	h, refundable := k.h, p.awaitsRefunds(k.h.record)
	quantum, retention = p.prepareHit(k, refundable)
	wasEmpty, newest := h.total == 0, h.newest
	if wasEmpty || int64(h.retention) < retention {
		h.retention = uint32(retention)
	}
	grown := h.add(units, quantum, k.now)
	if p.recorder != nil {
		p.recorder.hit(h.id, units, quantum, retention, k.now)
	}
	switch {
	case wasEmpty || h.newest < newest:
		k.replay = p.replayHistory(k.bucket, h, k.now)
	case h.newest > newest:
		k.replay.older = k.after(k.replay.older, entry{newest, k.replay.newest}, k.replay.ceiling)
		k.replay.newest = units
	default:
		k.replay.newest += units
	}
	p.cacheReplay(k.bucket, h, &k.replay)
	k.level = k.at(k.replay.level(k.bucket, h), k.now.ceilMillis())
	if grown || k.untilSummary(refundable) < 0 || h.total > p.largest {
		p.shorten(k, tier, grown)
	}
	return quantum, retention
}

// awaitsRefunds reports whether leases may give units back to the history in r.
func (s *state) awaitsRefunds(r *record) bool { return s.slidingUnitsToKeep(r) > s.largest }

// prepareHit returns the quantum and the retention of the next hit, in milliseconds. A refund lowers the
// debt, so no quantum is lossless while one may come.
func (p *partition) prepareHit(k *keyBucket, refundable bool) (quantum, retention int64) {
	if refundable && k.h.chunkCount() >= manyChunks {
		return k.coarseQuantum(), k.refundRetention
	}
	if k.h.total > 0 && k.h.lead() > 0 && k.isTickTooLate() && !p.read {
		p.summarize(k.h, &summary{kept: k.h.total, head: timeline{retention: int64(k.h.retention)}}, k.now)
		k.update(&p.state)
	}
	if refundable {
		return 1, k.refundRetention
	}
	return k.losslessQuantum(k.level.debt), k.retention
}

// isTickTooLate reports whether the level would drop if the newest entry counted by its tick, as it will
// after the next hit. That can be so if another tier has made the entry.
func (k *keyBucket) isTickTooLate() bool {
	byTick := k.after(k.replay.older, entry{k.h.newest, k.replay.newest}, k.replay.ceiling)
	return k.at(byTick, k.level.tick).debt != k.level.debt
}

// untilSummary returns how many drops can still be taken before the history needs a summary. It is
// negative if that is overdue.
func (k *keyBucket) untilSummary(refundable bool) int64 {
	longest := k.longestBusy
	if refundable {
		longest = (int64(k.h.retention) - retentionSlack) * k.perMilli
	}
	return longest - k.level.debt - (k.level.tick-k.level.since)*k.perMilli
}

// shorten summarizes, thins and trims the history after a hit, as far as that is due, and updates k.
// grown says that the hit has taken a chunk.
func (p *partition) shorten(k *keyBucket, tier *Tier, grown bool) {
	h := k.h
	chunks := h.chunkCount()
	hasDoubled := grown && chunks > 1 && bits.OnesCount32(chunks) == 1
	changed := false
	if overdue := k.untilSummary(p.awaitsRefunds(h.record)) < 0; overdue || hasDoubled {
		changed = p.summarizeBucket(k, overdue)
	}
	if grown && h.thin(p.periods.with(tier), p.sections, k.now) {
		h.meta &^= cachedBit
		changed = true
	}
	if h.trim(p.slidingUnitsToKeep(h.record)) || changed {
		k.update(&p.state)
	}
}

// summarizeBucket summarizes the history if that is overdue or worthwhile, and reports whether it has.
func (p *partition) summarizeBucket(k *keyBucket, overdue bool) bool {
	h := k.h
	oldestLease, refundWindow := p.oldestRefundable(k)
	l := k.cutAt(min(k.idealCut(), oldestLease.ceilMillis()-1))
	s := summary{kept: h.total - l.units, head: timeline{retention: slidingRetention(k.retention + refundWindow)}}
	exact := true
	if l.debt > 0 {
		var head entry
		head, exact = k.head(l.level)
		s.head.entries, s.head.lastHit = []entry{head}, millis(head.tick)
	}
	freesHalf := 2*h.findPart(span{units: l.units}) >= h.chunkCount()
	if !overdue && !(freesHalf && (exact || h.chunkCount() >= manyChunks)) {
		return false
	}
	p.summarize(h, &s, k.now)
	if l.debt > k.capacity {
		p.extendOverdraft(h.id, k.bucket, k.now)
	}
	return true
}

// idealCut returns the last tick that a summary should replace if no lease is in its way. The newest entry
// always stays.
func (k *keyBucket) idealCut() int64 {
	latest := min(k.h.lastHit.floorMillis(), k.h.newest-1)
	if k.h.chunkCount() >= manyChunks {
		return latest
	}
	fullAt := k.level.tick + ceilDiv(k.level.debt, k.perMilli)
	return min(latest, max(k.level.since-1, k.level.tick-k.fill, fullAt-2*k.fill))
}

// A cut is a place in a history.
type cut struct {
	level
	units uint32 // of the entries up to it
}

// cutAt returns the cut after the given tick. It moves back by up to grace if that finds a tick at which the
// debt is whole units.
func (k *keyBucket) cutAt(tick int64) cut {
	c, overflow := k.replayUntil(tick)
	if back := (tick - max(c.since, overflow.tick)) % k.perUnit; back > 0 && k.perUnit <= k.grace {
		c, _ = k.replayUntil(tick - back)
	}
	return c
}

// replayUntil returns the cut after the given tick, and the one after the last entry before it that has
// exceeded the ceiling. That is zero if there is none.
func (k *keyBucket) replayUntil(tick int64) (c, overflow cut) {
	c.tick = min(tick, k.h.oldest)
	for e := range k.h.entriesAfter(0) {
		if e.tick > tick {
			break
		}
		if e.tick == k.h.newest {
			e.tick = k.h.lastHit.ceilMillis()
		}
		if c = (cut{k.after(c.level, e, k.replay.ceiling+1), c.units + e.units}); c.debt > k.replay.ceiling {
			c.debt = k.replay.ceiling
			overflow = c
		}
	}
	return cut{k.at(c.level, tick), c.units}, overflow
}

// oldestRefundable returns when the oldest lease was acquired that can still give units back to the bucket,
// or the present if there is none. window is the longest time in milliseconds for which one can do so.
func (s *state) oldestRefundable(k *keyBucket) (oldest Instant, window int64) {
	oldest = k.now
	if !s.awaitsRefunds(k.h.record) {
		return oldest, 0
	}
	window = k.refundWindow
	if s.splits != nil && s.splits.returnable > 0 { // leases that have expired can come back
		oldest -= millis(window)
	}
	if set := s.sets.get(k.h.record); set != nil {
		for _, list := range set.lists() {
			for l := range list.liveAt(beforeAll) {
				period := int64(l.granted.Taken.Period)
				if l.granted.returnable() > 0 && l.granted.Acquired+millis(period) > k.now {
					oldest, window = min(oldest, l.granted.Acquired), max(window, period)
				}
			}
		}
	}
	return oldest, window
}
