package limiter

import (
	"encoding/binary"
	"math/bits"
	"time"
)

// A timeline is a history as a plain list. In this form histories travel and are
// merged.
//
// Invariants: ticks grow, units are from 1 to MaxLimit, and lastHit is not after the newest tick and not
// before the tick before that.
type timeline struct {
	retention int64   // ms
	lastHit   Instant // the time of the latest hit in the newest entry
	entries   []entry // oldest first
}

// An entry says how many units were admitted in one tick.
type entry struct {
	tick  int64 // ms: the end of the tick
	units uint32
}

// copyTo overwrites p with the history's retention, its lastHit, and its entries after since; 0: all. An entry whose tick ends
// after since is taken whole. Expired entries are copied too: if they matter, the caller calls expire before or p.dropExpired
// after. p keeps its memory and shares none with the history. h must have a record, and does not change.
func (h *history) copyTo(p *timeline, since Instant) {
	p.retention, p.lastHit, p.entries = int64(h.retention), h.lastHit, p.entries[:0]
	before := uint32(0)
	if since > 0 {
		before = h.total - h.usage(0, since).used
	}
	for e := range h.entriesAfter(before) {
		p.entries = append(p.entries, entry{e.tick, min(e.units, MaxLimit)})
	}
}

// maxEntries bounds the entries of a history that comes from another node, as some calls go through all of them while they
// hold the lock. Histories that this table made have fewer, see thin.
const maxEntries = 1_000_000

// rebuild replaces the history, with its retention, by p. The ticks of p must span less than 2³² ms, and p must hold less than
// 2³² units: if need be, call dropExpired and trim before. If p has more than maxEntries entries it is coarsened first, in place.
// The history keeps no reference to p. It updates view and record, frees the old chunks, and records nothing for the copies. h
// must have a record.
func (h *history) rebuild(p *timeline) {
	if len(p.entries) > maxEntries {
		p.coarsen()
	}
	h.clear()
	h.retention = uint32(p.retention)
	n := len(p.entries)
	if n == 0 {
		return
	}
	h.oldest, h.newest, h.total, h.lastHit = p.entries[0].tick, p.entries[n-1].tick, uint32(p.total()), p.lastHit
	var room [4 * chunkWords]word
	words := room[:0]
	for i, e := range p.entries[:n-1] {
		if words = appendEntry(words, span{uint32(p.entries[i+1].tick - e.tick), e.units}); len(words) > len(room)-maxEntryWords {
			h.store(words)
			words = append(room[:0], h.recent()...)
		}
	}
	h.store(appendEntry(words, span{h.lead(), p.entries[n-1].units}))
}

// total returns how many units p holds.
func (p *timeline) total() (units uint64) {
	for _, e := range p.entries {
		units += uint64(e.units)
	}
	return units
}

// add appends e, which has 1 to MaxLimit units. If its tick is not after the newest, its units join that entry. Units beyond
// MaxLimit in one entry are dropped: they already fill every window. The caller sets lastHit.
func (p *timeline) add(e entry) {
	if n := len(p.entries); n > 0 && e.tick <= p.entries[n-1].tick {
		e.tick = p.entries[n-1].tick
		e.units += p.entries[n-1].units // cannot overflow, as both are at most MaxLimit
		p.entries = p.entries[:n-1]
	}
	e.units = min(e.units, MaxLimit)
	p.entries = append(p.entries, e)
}

// clampLastHit corrects the time p.lastHit after a change of p.entries: the time must not be after the tick of the
// newest entry, and not before the tick of the entry before that. Without entries clampLastHit does nothing.
func (p *timeline) clampLastHit() {
	n := len(p.entries)
	if n == 0 {
		return
	}
	if n > 1 {
		p.lastHit = max(p.lastHit, millis(p.entries[n-2].tick))
	}
	p.lastHit = min(p.lastHit, millis(p.entries[n-1].tick))
}

// coarsen joins old entries, in place: of however many entries fewer than 50,000 are left. There must be an entry. It corrects
// lastHit itself.
//
// Each tick moves on by less than a thousandth of its age, so units leave windows late, never early. Ticks
// move to multiples of a power of two, so that they hardly move again when p is coarsened again. Recent ticks
// stay: short windows see no difference.
func (p *timeline) coarsen() {
	all := p.entries
	newest := all[len(all)-1].tick
	p.entries = all[:0]
	for _, e := range all {
		if fine := uint64(newest-e.tick) / 1000; fine > 1 {
			to := int64(1) << (bits.Len64(fine) - 1)
			e.tick = (e.tick + to - 1) &^ (to - 1)
		}
		p.add(e)
	}
	p.clampLastHit()
}

// mergeTimelines returns a new timeline with the entries of both, in the order of their ticks. Units that both have are counted
// twice. The result has the longer retention and a valid lastHit. Nothing is expired or trimmed. a and b may be empty but not
// nil; they do not change, and share no memory with the result.
func mergeTimelines(a, b *timeline) *timeline {
	merged := &timeline{retention: max(a.retention, b.retention), entries: make([]entry, 0, len(a.entries)+len(b.entries))}
	x, y := a.entries, b.entries
	for len(x) > 0 || len(y) > 0 {
		if len(y) == 0 || len(x) > 0 && x[0].tick <= y[0].tick {
			merged.add(x[0])
			x = x[1:]
		} else {
			merged.add(y[0])
			y = y[1:]
		}
	}
	for _, p := range [...]*timeline{a, b} {
		if n := len(p.entries); n > 0 && p.entries[n-1].tick == merged.entries[len(merged.entries)-1].tick {
			merged.lastHit = max(merged.lastHit, p.lastHit)
		}
	}
	merged.clampLastHit()
	return merged
}

// dropExpired removes the entries that have left a window as long as p's retention at now. Call it before rebuild
// makes a history of p: there, ages are modulo 2³² ms.
func (p *timeline) dropExpired(now Instant) {
	if p.retention == monthRetention {
		p.expireMonth(now)
		return
	}
	for len(p.entries) > 1 && millis(p.entries[0].tick+p.retention) <= now {
		p.entries = p.entries[1:]
	}
	if len(p.entries) == 1 && p.lastHit+millis(p.retention) <= now {
		p.entries = nil
	}
}

// bound removes old entries, so that a reader accepts p: those that are at least MaxPer old at now, but never the newest. Those of
// a month are folded instead. If p still holds more than maxTotal units, bound keeps only the newest entries that hold MaxLimit.
func (p *timeline) bound(now Instant) {
	if p.retention == monthRetention {
		p.fold(p.lastHit.floorMillis())
	} else {
		for len(p.entries) > 1 && millis(p.entries[0].tick)+Instant(MaxPer) <= now {
			p.entries = p.entries[1:]
		}
	}
	if p.total() > maxTotal {
		p.trim(MaxLimit)
	}
}

// trim removes the oldest entries as long as the rest holds at least so many units. So p keeps its newest units, and
// may keep a few more than that.
func (p *timeline) trim(units uint32) {
	total := p.total()
	for len(p.entries) > 0 && total-uint64(p.entries[0].units) >= uint64(units) {
		total -= uint64(p.entries[0].units)
		p.entries = p.entries[1:]
	}
}

// append encodes p, with instants as differences to base, and returns the extended buffer. The reader must know base, and refuses
// a p that spans much more than MaxPer or holds more than maxTotal units. A copy of one history is within that; after a merge
// call bound first.
func (p *timeline) append(b []byte, base Instant) []byte {
	b = binary.AppendUvarint(b, uint64(p.retention))
	b = binary.AppendUvarint(b, uint64(len(p.entries)))
	if len(p.entries) == 0 {
		return b
	}
	b = binary.AppendVarint(b, int64(p.lastHit-base))
	tick := base.floorMillis()
	for i, e := range p.entries {
		if i == 0 {
			b = binary.AppendVarint(b, e.tick-tick)
		} else {
			b = binary.AppendUvarint(b, uint64(e.tick-tick))
		}
		b = binary.AppendUvarint(b, uint64(e.units))
		tick = e.tick
	}
	return b
}

// timeline reads into p what timeline.append has written, and reuses the memory of p. The instants in p are this
// node's. After an error, which is in r.err, p must not be used.
func (r *reader) timeline(p *timeline) {
	*p = timeline{retention: r.number64(0, MaxPer.Milliseconds(), "retention"), entries: p.entries[:0]}
	n := r.number(0, uint64(len(r.b)), "entries")
	if n == 0 || r.err != nil {
		return
	}
	p.lastHit = r.admitted(r.sent("last"), "last")
	const longest = int64((MaxPer + 2*time.Duration(maxAhead)) / time.Millisecond)
	tick := r.base.floorMillis()
	oldest := int64(0)
	for i := range n {
		if i == 0 {
			tick += r.varint(maxInstant/int64(time.Millisecond), "tick")
			oldest = tick
		} else {
			tick += r.number64(1, longest, "tick")
		}
		units := uint32(r.number(1, maxTotal, "units"))
		at := r.admitted(millis(tick), "tick")
		if r.err == nil && tick-oldest > longest {
			r.fail("a history spans %d ms, must be at most %d", tick-oldest, longest)
		}
		if r.err != nil {
			return
		}
		p.add(entry{at.floorMillis(), min(units, MaxLimit)})
	}
	if p.total() > maxTotal {
		r.fail("a history holds %d units, must be at most %d", p.total(), uint64(maxTotal))
	}
	p.clampLastHit()
}
