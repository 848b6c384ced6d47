package limiter

import (
	"encoding/binary"
	"slices"
)

// A summary replaces the older entries of a history, which a token bucket or a fixed window no longer needs
// one by one. It also moves the newest entry to the millisecond of its latest hit. Only the holder knows the
// key's tier, so copies and files get the summary as a skippable record with tagSummary.
//
// A reset followed by new hits could do the same to a copy, but a merge would add those hits as new requests.
// A state that only collects requests for a merge (see state.isLog) therefore ignores summaries.
type summary struct {
	kept uint32   // how many of the newest units stay as they are
	head timeline // takes the place of the other units, and has the new retention
}

// summarize applies s to h, and records that for the copies.
func (p *partition) summarize(h *history, s *summary, now Instant) {
	h.applySummary(s)
	if r := p.recorder; r != nil {
		r.begin(changeSkippable, now)
		r.buf = s.appendField(r.buf, h.id, now)
	}
}

func (h *history) applySummary(s *summary) {
	kept := timeline{lastHit: h.lastHit}
	if s.kept > 0 && h.total > 0 {
		first := h.find(span{units: h.total - min(h.total, s.kept)})
		for e := range h.entriesAfter(first.start.units) {
			kept.add(e)
		}
		kept.keepNewest(uint64(s.kept)) // a copy's entries may be divided differently
		kept.entries[len(kept.entries)-1].tick = h.lastHit.ceilMillis()
	}
	// On a copy, some of those units may be dated before the head. They join it, or they would refill too early.
	all := s.head
	all.entries = slices.Clip(all.entries) // s may be used again
	for _, e := range kept.entries {
		all.add(e)
		all.lastHit = max(all.lastHit, kept.lastHit)
	}
	all.clampLastHit()
	h.rebuild(&all)
}

// appendField appends s, a summary of the record id, as the field of a skippable record. base is the time
// of the change.
func (s *summary) appendField(b []byte, id Identity, base Instant) []byte {
	var room [64]byte
	content := binary.AppendUvarint(appendIdentity(room[:0], id), uint64(s.kept))
	content = s.head.append(content, base)
	return appendField(b, tagSummary, content)
}

// A recordSummary is a decoded summary.
type recordSummary struct {
	id Identity
	summary
}

// summary decodes the content of a field that appendField has written. It ignores bytes that a later
// release has added at the end.
func (r *reader) summary(field []byte) *recordSummary {
	content := reader{b: field, base: r.base, shift: r.shift, now: r.now}
	s := &recordSummary{id: content.identity()}
	s.kept = uint32(content.number(0, maxTotal, "units"))
	content.timeline(&s.head)
	switch {
	case content.err != nil:
		r.fail("a summary: %w", content.err)
	case len(s.head.entries) > 1:
		r.fail("a summary has %d entries, must have at most 1", len(s.head.entries))
	}
	return s
}

// applySummary applies a summary that the holder has made.
func (s *state) applySummary(c *recordSummary, now Instant) {
	h := s.history(s.find(c.id))
	if h.record == nil || s.isLog {
		return
	}
	h.expire(now)
	c.head.dropExpired(now)
	h.applySummary(&c.summary)
}
