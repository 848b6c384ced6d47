package limiter

// This file takes units out of a history again, when a run has cost less than it had reserved.
//
// Which unit was whose is not known. Those that go are the oldest since the run was acquired. So the units that stay are
// never older than they would be without the run, and leave a window late rather than early.

// maxMoved is how many chunks a history may have since a run was acquired, for the run to return units: to move more would take
// too long. They hold 12,000 entries of two words. Only a key with more hits than that in a minute has more, see thin.go, and it
// has coarser ticks.
const maxMoved = 12_000*2/chunkWords + 2

// canRemove reports whether remove is quick enough for the given tick.
func (h *history) canRemove(tick int64) bool {
	n := h.chunkCount()
	return n <= maxMoved || tick > h.oldest && n-h.findPart(span{ms: uint32(tick - h.oldest)}) <= maxMoved
}

// removeSince takes up to so many units out of those admitted since the given instant, unless that would take too long. h need
// not have a record.
func (h *history) removeSince(since Instant, units uint32) {
	if tick := since.ceilMillis(); h.total > 0 && h.canRemove(tick) {
		h.remove(tick, units)
	}
}

// remove takes up to so many units out of the entries whose tick ends at the millisecond tick or later, the oldest first. It
// returns how many: fewer if these entries have no more. It updates view and record, and records nothing for the copies. It takes
// time by the number of chunks from tick on: canRemove tells whether that is quick enough.
func (h *history) remove(tick int64, units uint32) (removed uint32) {
	if h.total == 0 || units == 0 || tick > h.newest {
		return 0
	}
	var prev cursor // the entry before them; zero if there is none
	if tick > h.oldest {
		prev = h.find(span{ms: uint32(tick - 1 - h.oldest)})
	}
	units = min(units, h.total-prev.end.units)
	if units == h.total {
		h.clear()
		return units
	}

	var room [(repacked + 3) * chunkWords]word
	words := append(room[:0], prev.words[:prev.from]...)
	next := cursor{part: h.chunkCount()} // the first entry that keeps units
	if end := prev.end.units + units; end < h.total {
		next = h.find(span{units: end})
		if tick > h.oldest {
			words = appendEntry(words, span{next.start.ms - prev.start.ms, prev.entry().units})
		} else {
			h.oldest += int64(next.start.ms)
		}
		words = appendEntry(words, span{next.entry().ms, next.end.units - end})
		words = append(words, next.words[next.to:wholeEntries(next.words)]...)
	} else { // prev becomes the newest
		h.newest = h.oldest + int64(prev.start.ms)
		h.lastHit = min(h.lastHit, millis(h.newest))
		words = appendEntry(words, span{h.lead(), prev.entry().units})
	}
	h.total -= units
	h.replaceParts(prev.part, next.part, words)
	h.compact()
	return units
}

// repacked is how many further chunks replaceParts packs with those that it replaces, so that few chunks are left half empty.
const repacked = 4

// replaceParts puts the encoded entries in words in place of those of the parts first to last, both included. The parts are the
// chunks, from 0, and then the record. Before, the caller sets h.oldest, h.newest, h.total and h.lastHit to what holds
// afterwards. replaceParts calls save itself, and frees or takes chunks. It may append to words. Cursors are void afterwards.
func (h *history) replaceParts(first, last uint32, words []word) {
	n := h.chunkCount()
	for next := last + 1; next <= n; next++ {
		if next == last+1+repacked && h.replaceChunks(first, next, words) {
			h.save(len(h.recent()))
			return
		}
		more, _ := h.part(next)
		words = append(words, more[:wholeEntries(more)]...)
	}
	h.keepChunks(0, first)
	h.store(words)
}

// replaceChunks puts the encoded entries in words, at least one, in place of those of the chunks [from, to), where 0 is the
// oldest. It moves the later chunks up, corrects their starts, and frees those left over. to must not be above chunkCount. The
// caller corrects h.oldest and h.total, and calls save. If words needs more than to-from chunks, it returns false and changes
// nothing.
func (h *history) replaceChunks(from, to uint32, words []word) bool {
	var room [repacked + 2]chunk
	packed := pack(room[:0], h.chunk(from).start, words)
	if len(packed) > int(to-from) {
		return false
	}
	shorter := h.chunk(to - 1).end().minus(packed[len(packed)-1].end())
	for _, c := range packed {
		*h.chunk(from) = c
		from++
	}
	for n := h.chunkCount(); to < n; from, to = from+1, to+1 {
		c := h.chunk(to)
		if c.start = c.start.minus(shorter); from != to {
			*h.chunk(from) = *c
		}
	}
	h.keepChunks(0, from)
	return true
}
