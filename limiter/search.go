package limiter

import (
	"iter"
	"sort"
)

// This file finds the entries of a history. They lie in parts: its chunks in their order, and last the record.

// A cursor is at one entry of a history. It is valid until the history changes.
type cursor struct {
	start, end span   // from the oldest entry to this one, and to the next
	part       uint32 // the number of the part that has it
	words      []word // of that part
	from, to   int    // the entry is words[from:to]
}

// entry returns the gap and the units of the entry.
func (c *cursor) entry() span { return c.end.minus(c.start) }

// advance moves c on, within its part, to the first entry whose end exceeds both fields of limit; it stays if its own does. limit
// counts from the history's oldest entry; a field of 0 sets no bound. If the part has no such entry it returns false, and c is at
// the part's last.
func (c *cursor) advance(limit span) bool {
	start, end, from, to := c.start, c.end, c.from, c.to
	for end.within(limit) {
		e, n := readEntry(c.words[to:])
		if n == 0 {
			break
		}
		start, end, from, to = end, end.plus(e), to, to+n
	}
	c.start, c.end, c.from, c.to = start, end, from, to
	return !end.within(limit)
}

// find returns the first entry that ends beyond limit, or else the newest. Set one field of limit: for ms that is the last
// entry at most so long after the oldest, for units the entry of the unit that follows so many. There must be an entry.
func (h *history) find(limit span) cursor {
	c := cursor{part: h.findPart(limit)}
	c.words, c.end = h.part(c.part)
	c.advance(limit)
	return c
}

// findPart returns the number of the part that has the entry which find returns.
func (h *history) findPart(limit span) uint32 {
	return uint32(sort.Search(int(h.chunkCount()), func(i int) bool {
		_, next := h.part(uint32(i) + 1)
		return !next.within(limit)
	}))
}

// part returns the words of part i, which may end with noWord, and the span from the oldest entry to the part's first. The chunks
// are parts 0 to chunkCount-1, the oldest first, and the record is part chunkCount. The words share memory with the history.
func (h *history) part(i uint32) (words []word, start span) {
	switch {
	case i < h.chunkCount():
		c := h.chunk(i)
		return c.words[:], c.start.minus(h.chunks.at(h.long().first).start)
	case i > 0:
		start = span{uint32(h.newest-h.oldest) + h.lead(), h.total}.minus(sumEntries(h.recent()))
	}
	return h.recent(), start
}

// entriesAfter skips so many of the history's oldest units, and yields the remaining entries, oldest first, expired or not. units
// must be the sum of whole entries; 0 yields all, h.total or more none. The history must not change meanwhile.
func (h *history) entriesAfter(units uint32) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		if units >= h.total {
			return
		}
		c := h.find(span{units: units})
		tick, words := h.oldest+int64(c.start.ms), c.words[c.from:]
		for i := c.part + 1; ; i++ {
			for e, n := readEntry(words); n > 0; e, n = readEntry(words) {
				if !yield(entry{tick, e.units}) {
					return
				}
				tick, words = tick+int64(e.ms), words[n:]
			}
			if i > h.chunkCount() {
				return
			}
			words, _ = h.part(i)
		}
	}
}
