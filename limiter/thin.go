package limiter

// This file bounds how many entries a history has. Windows of more than a minute do not need the millisecond of each hit.
// So a history that has become long leaves entries out: the units of an entry that is left out count as those of the next
// later one.
//
// What holds:
//   - Hits of the last minute are never touched: windows of up to a minute see no difference.
//   - No window counts a unit for longer than a 250th of its period too long, and none for less than its period. An entry
//     has only units that were admitted after the tick of the entry before. So an entry may be left out if both its
//     neighbours are no further apart than that, however often it was done before, and whatever node's clock ticks follow.
//     The first entry stays, as the one before it is not known.
//   - Where two holders admitted hits at the same time, entries of both are mixed by a merge, and a unit may be admitted
//     before the entry in front. Such a unit may count for two 250ths too long.
//   - Only a counted hit does it. So a wait that was returned stays right if nothing else is admitted.
//   - It takes time by the entries that stay, not by those that there were.
//
// Each node does it for itself. So holder and copy may have different entries, but each within these bounds.

const (
	// exactFor is for how many milliseconds no entry is left out: a minute, and what clocks of nodes may differ by.
	exactFor = 60_000 + 100
	// maxLate is which part of a window's period a unit may count too long.
	maxLate = 250
	// enoughChunks is how many chunks of old entries a history may have, at most, for each period of more than a minute before it
	// leaves some out. Twice maxLate entries can be left, if hits come in pairs; mostly it is half of that.
	enoughChunks = 60
	// enoughEntries is how many entries fit into these, unless most have both a gap of 33 s and more than 16,384 units.
	enoughEntries = 8 * enoughChunks
)

// A thinning leaves entries out of a history at one instant.
type thinning struct {
	sections  Sections // entries of two sections are never combined
	periods   []int64  // of all windows above a minute, as periods.list returns them
	retention int64    // ms: longer windows don't matter
	now       int64    // ms
}

// thin joins entries older than exactFor into later ones if there are many, and reports whether it did: usage measured before is
// void then. No unit is lost, and the oldest entry stays. It updates the history and frees chunks itself. periods are the table's
// periods above a minute in milliseconds, as periods.with or ofCopied returns them. Call it after add has reported grown for a
// hit at now.
func (h *history) thin(periods []int64, sections Sections, now Instant) bool {
	t := thinning{sections, periods, int64(h.retention), now.floorMillis()}
	recent := t.now - exactFor - h.oldest // from the oldest entry to those that stay exact
	if t.retention <= longPeriod || recent <= 0 || h.chunkCount() <= t.enough() {
		return false
	}
	old := h.findPart(span{ms: uint32(recent)}) // so many chunks have only old entries
	if old <= t.enough() {
		return false
	}
	var words [enoughChunks * chunkWords]word
	var chunks [enoughChunks]chunk
	thinned := pack(chunks[:0], h.chunk(0).start, t.appendThinned(words[:0], h, old))
	if len(thinned) >= int(old) {
		return false
	}
	freed := old - uint32(len(thinned))
	for i, c := range thinned {
		*h.chunk(freed + uint32(i)) = c
	}
	h.keepChunks(freed, h.chunkCount())
	return true
}

// appendThinned appends to words encoded entries that can replace those of the first n chunks of h, and returns the result. They
// cover the same time and units, and have the same first and last tick. The units of an entry that is left out count for the next
// later one that stays. n is 1 to chunkCount, and these chunks must hold only entries older than exactFor. All fields of t must
// be set. h does not change.
func (t *thinning) appendThinned(words []word, h *history, n uint32) []word {
	_, end := h.part(n)
	c, before := h.find(span{}), uint32(0) // an entry that stays, and the units up to the one that stayed before it
	for c.end != end {
		kept, units := c.start.ms, c.end.units-before
		before = c.end.units
		// The next to stay is the last within reach, or else the next. No tick within reach has a shorter late.
		tick := h.oldest + int64(kept)
		reach := min(tick+t.late(tick+t.late(tick)), t.sections.boundaryAfter(tick)) - h.oldest
		if limit := (span{ms: uint32(min(max(reach, int64(c.end.ms)), int64(end.ms)-1))}); !c.advance(limit) {
			c = h.find(limit)
		}
		words = appendEntry(words, span{c.start.ms - kept, units})
	}
	return appendEntry(words, span{c.entry().ms, end.units - before})
}

// enough returns how many chunks of old entries a history may have before some entries are left out. Old means older than
// exactFor. t.retention must be above longPeriod. t.periods must be set too.
func (t *thinning) enough() uint32 {
	if areAll(t.periods) {
		return enoughForAll(t.retention)
	}
	chunks, shorter := int64(0), int64(longPeriod) // whose window has hits for itself that are as old as this
	for _, per := range t.periods {
		if per < t.retention {
			chunks += enoughChunks * (per - shorter) / per
			shorter = per
		}
	}
	return uint32(chunks + enoughChunks*(t.retention-shorter)/t.retention)
}

// late returns for how many milliseconds too long the units of an entry may count whose tick ends at the given
// millisecond. It never grows with the tick. That is a 250th of the shortest period whose window still counts the entry at t.now,
// or of the retention; for allPeriods a 250th of the entry's age.
func (t *thinning) late(tick int64) int64 {
	if areAll(t.periods) {
		return (t.now - tick) / maxLate
	}
	for _, per := range t.periods {
		if per >= t.retention {
			break
		}
		if tick+per > t.now {
			return per / maxLate
		}
	}
	return t.retention / maxLate
}
