package limiter

// This file finds the level of a key's token bucket, and caches it for keys with many hits.

// A replay is the result of replaying a history for one bucket. It keeps the newest entry apart, because
// that counts by the time of its latest hit, and further hits can join it.
type replay struct {
	older   level  // after all other entries
	ceiling int64  // the largest debt
	newest  uint32 // the units of the newest entry
}

// level returns the level after the latest hit of h, the history that was replayed.
func (r *replay) level(b *bucket, h *history) level {
	return b.after(r.older, entry{h.lastHit.ceilMillis(), r.newest}, r.ceiling)
}

// replay replays h, which must have an entry, and returns the largest debt on the way too.
func (b *bucket) replay(h *history, ceiling int64) (r replay, largest int64) {
	r = replay{older: level{tick: h.oldest, since: h.oldest}, ceiling: ceiling}
	for e := range h.entriesAfter(0) {
		if e.tick == h.newest {
			r.newest = e.units
			break
		}
		r.older = b.after(r.older, e, ceiling)
		largest = max(largest, r.older.debt)
	}
	return r, max(largest, r.level(b, h).debt)
}

// replayHistory replays h, which must have an entry.
//
// The debt is limited to the capacity, so a key that comes from another tier has at worst an empty bucket.
// Only a settlement may take more: see overdraft.go.
func (s *state) replayHistory(b *bucket, h *history, now Instant) replay {
	r, largest := b.replay(h, 2*b.capacity)
	switch {
	case largest <= b.capacity:
		r.ceiling = b.capacity
	case !s.hasOverdraft(h.id, b, now):
		r, _ = b.replay(h, b.capacity)
	}
	return r
}

// A levelCache saves a partition's busiest buckets from replaying their histories for each decision. It is
// never replicated or written to disk. An item is valid only while its record has cachedBit set, and every
// change of the history clears that bit.
type levelCache [8]cachedReplay

type cachedReplay struct {
	id, rule Identity
	replay
	latest latestHit
}

// fewWords is the length of a history that is replayed faster than it is looked up in memory that the CPU
// hasn't cached.
const fewWords = 3

func (c *levelCache) item(id Identity) *cachedReplay { return &c[id.lo%uint64(len(c))] }

// cachedReplayOf returns nil unless the cache has the replay of the history in r for b.
func (s *state) cachedReplayOf(b *bucket, r *record) *cachedReplay {
	if r.meta&cachedBit == 0 {
		return nil
	}
	if c := s.levels.item(r.id); c.id == r.id && c.rule == b.rule {
		return c
	}
	return nil
}

// loadReplay is replayHistory with the cache. It stores the result in r.
func (s *state) loadReplay(r *replay, b *bucket, h *history, now Instant) {
	if c := s.cachedReplayOf(b, h.record); c != nil {
		r.set(&c.replay)
		return
	}
	*r = s.replayHistory(b, h, now)
	s.cacheReplay(b, h, r)
}

// set copies other field by field. Copying it as a whole stalls the CPU if a field has just been written.
func (r *replay) set(other *replay) {
	r.older, r.ceiling, r.newest = other.older, other.ceiling, other.newest
}

// cacheReplay remembers r as the replay of h, unless h is short.
func (s *state) cacheReplay(b *bucket, h *history, r *replay) {
	if !h.isLong() && len(h.recent()) <= fewWords {
		return
	}
	if s.levels == nil {
		s.levels = new(levelCache)
	}
	c := s.levels.item(h.id)
	c.id, c.rule, c.latest.spare = h.id, b.rule, 0
	c.set(r)
	h.meta |= cachedBit
}
