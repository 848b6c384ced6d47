package limiter

// A history says when units were admitted to one key: it is a list of entries, oldest first, each with a tick and the units
// of that tick. The type is a view of a record and its chunks. The partition's lock guards it.
//
// A tick is a short stretch of time whose hits are not told apart, named by its end in whole milliseconds: so
// units expire late, never early. For the newest tick the time of its latest hit counts instead (record.lastHit),
// so that no wait is longer than its window.
//
// All entries have one encoding (entry.go), which has the gap to the next tick in place of a tick. The newest entry has no
// next one: its gap says how long after lastHit its own tick ends. The record holds the newest entries. When it is full, they
// move on to chunks:
//
//	chunk 0 … chunk n-1                    record
//	[start, entries] … [start, entries]    [entries]
//
// Each chunk says where in the history it starts, in time and in units. So find takes a binary search over the chunks, and then
// reads one of them.
//
// Invariants:
//   - ticks grow from entry to entry, and each entry has at least one unit.
//   - the newest entry is in the record. No chunk is empty, and no entry lies in two.
//   - lastHit is not after the newest tick, and not before the tick before that.
type history struct {
	*record
	chunks         *chunkPool
	oldest, newest int64  // ticks, in milliseconds; undefined without an entry
	total          uint32 // the units of all entries, also of those that have expired and were not dropped yet
}

// openHistory returns the history of r, whose chunks are from the given pool. The view is valid until r is changed by other
// means than the view, or moved, which every insertion or removal of a record may do.
func openHistory(r *record, chunks *chunkPool) history {
	h := history{record: r, chunks: chunks}
	h.load()
	return h
}

// load sets h.oldest, h.newest and h.total from h.record, which must not be nil. For a record without entries it changes nothing,
// so h must be a new view, in which they are 0.
func (h *history) load() {
	words := h.recent()
	if len(words) == 0 {
		return
	}
	if h.isLong() {
		h.newest = h.lastHit.ceilMillis() + int64(lastGap(words))
		h.oldest, h.total = h.newest-int64(uint32(h.newest)-h.long().oldest), h.long().total
		return
	}
	all, plain := sumPlain(words)
	lead := uint32(words[len(words)-1])
	if !plain {
		all, lead = sumEntries(words), lastGap(words)
	}
	h.newest = h.lastHit.ceilMillis() + int64(lead)
	h.oldest, h.total = h.newest-int64(all.ms-lead), all.units
}

// save ends each change of a history: it notes in the record that n of its words hold entries, and what load needs of the view.
func (h *history) save(n int) {
	h.meta = h.meta&^(countMask|cachedBit) | uint32(n)
	if h.isLong() {
		h.long().oldest, h.long().total = uint32(h.oldest), h.total
	}
}

// lead returns the gap of the newest entry.
func (h *history) lead() uint32 { return uint32(h.newest - h.lastHit.ceilMillis()) }

// expiry returns the instant from which a window of per milliseconds no longer counts the entry with this tick.
func (h *history) expiry(tick, per int64) Instant {
	if tick == h.newest {
		return h.lastHit + millis(per)
	}
	return millis(tick + per)
}

// usage returns how many units a window of per milliseconds that ends at now counts, and the tick of the oldest of them. If it
// counts none, the result is zero. It changes nothing.
func (h *history) usage(per int64, now Instant) windowUsage {
	expired := now.floorMillis() - per // this tick, and all before
	switch {
	case h.total == 0 || h.lastHit+millis(per) <= now:
		return windowUsage{}
	case expired < h.oldest:
		return windowUsage{h.oldest, h.total}
	}
	live := h.find(span{ms: uint32(expired - h.oldest)}).end
	return windowUsage{h.oldest + int64(live.ms), h.total - live.units}
}

// tickAfter returns the tick of the unit that follows the oldest units, of which the history must have more.
func (h *history) tickAfter(units uint32) int64 {
	return h.oldest + int64(h.find(span{units: units}).start.ms)
}

// add counts units, 1 or more, that are admitted at now, in a tick of quantum milliseconds (Tier.quantum). It checks no limit,
// records nothing for the copies, and calls save itself. The caller has called expire, and the history must hold less than 2³²
// units with the new ones. grown says that add took a chunk, the first included: then the caller calls thin.
func (h *history) add(units uint32, quantum int64, now Instant) (grown bool) {
	tick, words := now.ceilMillis(), h.recent()
	if n, gap := len(words), tick-h.newest; quantum == 1 && n > 0 && !hasLongGap(words) { // most hits change a word or two in place
		switch {
		case gap > 0 && gap < 1<<lowGapBits && units == 1 && n < h.room():
			h.words[n-1], h.words[n] = word(gap), 0
			h.newest, h.lastHit, h.total = tick, now, h.total+1
			h.save(n + 1)
			return false
		case gap == 0 && n > 1 && words[n-2] >= unitsDigit && units < uint32(gapDigit-words[n-2]):
			h.words[n-2], h.words[n-1] = words[n-2]+word(units), 0
			h.lastHit, h.total = max(now, h.lastHit), h.total+units
			h.save(n)
			return false
		}
	}
	if quantum > 1 {
		tick = (tick + quantum - 1) / quantum * quantum
	}
	switch {
	case h.total == 0:
	case tick < h.newest:
		h.refineNewest()
	case now < millis(h.newest-1): // a later tick would leave two entries in the future
		tick = h.newest
	}
	return h.addAt(tick, units, now)
}

// addAt counts units, 1 or more, that are admitted at now, in the tick that ends at the given millisecond. If the newest entry
// has that tick or a later one, the units join that entry. It checks no limit: the history must hold less than 2³² units with the
// new ones. It calls save itself. grown says that it took a chunk, the first included: after a hit the caller then calls thin.
func (h *history) addAt(tick int64, units uint32, now Instant) (grown bool) {
	var room [recordWords + maxEntryWords + 2]word
	*(*[recordWords]word)(room[:]) = h.words
	words, joined := room[:len(h.recent())], uint32(0)
	if h.total == 0 {
		h.oldest, h.newest, h.lastHit = tick, tick, now
	} else {
		at := lastEntry(words)
		newest, _ := readEntry(words[at:])
		if words = words[:at]; tick > h.newest {
			words = appendEntry(words, span{uint32(tick - h.newest), newest.units})
			h.newest, h.lastHit = tick, max(now, millis(h.newest))
		} else {
			joined, h.lastHit = newest.units, max(now, h.lastHit)
		}
	}
	h.total += units
	return h.store(appendEntry(words, span{h.lead(), joined + units}))
}

// refineNewest moves the newest tick, which a coarse quantum has put into the future, back to the millisecond of its latest hit.
// Otherwise all hits until then would join that entry, and expire together with the last of them. The history must have an entry.
// Its units stay the same. It updates view and record.
func (h *history) refineNewest() {
	last := h.lastHit
	tick := last.ceilMillis()
	units := h.remove(h.newest, h.total)
	if h.total > 0 {
		tick = max(tick, h.newest+1)
	}
	h.addAt(tick, units, last)
}

// store replaces the entries in the record by the encoded entries in words, which end with the newest. Older ones that do not fit
// are appended to the chunks. Before, the caller sets h.oldest, h.newest, h.total and h.lastHit to what holds afterwards. store
// calls save itself. grown says that it took a chunk, the first included: after a hit the caller then calls thin.
func (h *history) store(words []word) (grown bool) {
	for len(words) > h.room() {
		older := words[:lastEntry(words)]
		moved := 0
		if h.isLong() {
			moved = h.chunks.at(h.long().last).fill(older)
		}
		if moved == 0 {
			moved, grown = h.addChunk().fill(older), true
		}
		words = words[moved:]
	}
	h.save(copy(h.words[:], words))
	return grown
}

// expire drops the entries that are at least h.retention milliseconds old at now, which may be all. It updates both the view and
// the record, and frees chunks that become empty. The record of a month expires only as a whole. h must have a record.
func (h *history) expire(now Instant) {
	switch last := now - millis(int64(h.retention)); {
	case int64(h.retention) == monthRetention:
		if monthHasExpired(h.lastHit, now) {
			h.clear()
		}
	case h.lastHit <= last:
		h.clear()
	case millis(h.oldest) <= last:
		h.dropUntil(last)
	}
}

// clear drops all entries. The retention stays.
func (h *history) clear() {
	h.keepChunks(0, 0)
	h.total = 0
	h.save(0)
}

// dropUntil drops the entries whose tick ends at last or before. The newest must not be among them. It updates both the view and
// the record, and frees chunks that become empty.
func (h *history) dropUntil(last Instant) {
	if h.isLong() {
		h.dropChunks(last)
	}
	if !h.isLong() {
		words := h.recent()
		h.save(copy(words, words[h.forget(words, last):]))
	}
}

// dropChunks drops the entries in chunks whose tick ends at last or before, frees the chunks that become empty, and updates view
// and record. The newest entry must end after last. It drops no entry that is in the record, and may move the rest there: if the
// history is not long afterwards, the caller drops the old entries in the record.
func (h *history) dropChunks(last Instant) {
	for h.isLong() && millis(h.oldest) <= last {
		first, oldest, total := h.chunks.at(h.long().first), h.oldest, h.total
		n := h.forget(first.words[:], last)
		if first.drop(n, span{uint32(h.oldest - oldest), total - h.total}); !first.isEmpty() {
			break
		}
		next := uint32(1)
		if millis(h.oldest) <= last { // whole chunks may go unread
			next = h.findPart(span{ms: uint32(last.floorMillis() - h.oldest)})
			_, start := h.part(next)
			h.oldest, h.total = h.oldest+int64(start.ms), h.total-start.units
		}
		h.keepChunks(next, h.chunkCount())
	}
	h.save(len(h.recent()))
	h.compact()
}

// forget advances h.oldest and lowers h.total past the entries in words whose tick ends at last or before. words must begin with
// the oldest entry, and the newest must not be among those that go. It returns how many words these entries take, and leaves
// words as it is: the caller removes them and calls save.
func (h *history) forget(words []word, last Instant) (n int) {
	oldest, total := h.oldest, h.total
	for n < len(words) && millis(oldest) <= last {
		e, size := span{uint32(words[n]), 1}, 1
		if words[n] >= unitsDigit {
			if e, size = readEntry(words[n:]); size == 0 {
				break
			}
		}
		oldest, total, n = oldest+int64(e.ms), total-e.units, n+size
	}
	h.oldest, h.total = oldest, total
	return n
}

// compact moves a history with one chunk back into the record, if that leaves room there for the next hit. It then frees the
// chunk and calls save. For any other history it does nothing. The view must be up to date.
func (h *history) compact() {
	if !h.isLong() || h.long().first != h.long().last {
		return
	}
	if only := h.chunks.at(h.long().first); only.words[recordWords-1-len(h.recent())] == noWord {
		var room [recordWords]word
		words := append(append(room[:0], only.entries()...), h.recent()...)
		h.keepChunks(0, 0)
		h.store(words)
	}
}

// trim drops the oldest entries as long as the rest holds at least so many units, and reports whether it dropped any: usage
// measured before is void then. It updates view and record. units, at least 1, is what leaseSet.unitsToKeep returns for the
// largest limit of any window, so no decision and no wait changes. This bounds memory, and keeps sums within 32 bits.
func (h *history) trim(units uint32) (trimmed bool) {
	before := h.total
	if before <= units {
		return false
	}
	h.dropUntil(millis(h.tickAfter(before-units) - 1))
	if h.total > maxTotal { // runs that cost far more than all limits ended within one tick
		h.remove(h.oldest, h.total-units)
	}
	return h.total < before
}
