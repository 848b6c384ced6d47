package ownership

import (
	"math"
	"slices"
	"sort"

	"github.com/overten/sluice/limiter"
)

// A changeLog has the latest changes of one holding, which some copy may lack. Changes are numbered from 1 in
// each generation.
type changeLog struct {
	segments []LogSegment // in order, without gaps
	last     uint64       // the last change of the generation, in segments or not
	bytes    int          // about how much memory segments take
	paused   bool         // the store records no changes, as nobody needs them
}

// maxSpareSegments is how much room for segments a log keeps after it has shrunk.
const maxSpareSegments = 32

// append adds a segment, which must begin with the change after the last one.
func (l *changeLog) append(s LogSegment) {
	l.segments, l.last, l.bytes = append(l.segments, s), s.Last, l.bytes+s.size()
}

// after returns the segments that have changes after number seq, valid until the log changes. The first of them may have earlier
// changes too. Trimmed changes are left out without notice: hasAllAfter tells whether there are any.
func (l *changeLog) after(seq uint64) []LogSegment {
	if seq >= l.last {
		return nil
	}
	for i := len(l.segments); i > len(l.segments)-4; i-- { // nearly always it is one of the last
		if i == 0 || l.segments[i-1].Last <= seq {
			return l.segments[i:]
		}
	}
	return l.segments[sort.Search(len(l.segments), func(i int) bool { return l.segments[i].Last > seq }):]
}

// hasAllAfter reports whether the log has every change after number seq, so that a copy with seq needs no snapshot.
func (l *changeLog) hasAllAfter(seq uint64) bool {
	return seq == l.last || len(l.segments) > 0 && seq+1 >= l.segments[0].First && seq <= l.last
}

// oldestAfter returns an instant that is not after the first logged change after number seq. ok is false if there is none.
func (l *changeLog) oldestAfter(seq uint64) (decided limiter.Instant, ok bool) {
	if missing := l.after(seq); len(missing) > 0 {
		return missing[0].Since, true
	}
	return 0, false
}

// since returns the changes of the segments that began after an instant.
func (l *changeLog) since(at limiter.Instant) (changes []limiter.Changes) {
	for i := len(l.segments) - 1; i >= 0 && l.segments[i].Since > at; i-- {
		changes = append(changes, l.segments[i].Changes)
	}
	slices.Reverse(changes)
	return changes
}

// logChanges moves the changes that the store has recorded for a partition, which this node holds, into the log. It does not send
// them. If nobody needs the log, it empties the log and notes only the number of the last change.
func (m *core) logChanges(pt *partition) {
	h := pt.holding
	var ch limiter.Changes
	switch _, keeps := m.hooks.keepsLog(pt); {
	case keeps: // for long, so they get memory of their own
		ch, _ = m.Store.TakeInto(nil, pt.id)
	case len(h.copies) > 0: // many partitions share a block, which is kept while one of them needs it
		const block, enough = 8 << 10, 256
		if cap(m.logBuffer) < enough {
			m.logBuffer = make([]byte, 0, block)
		}
		ch, m.logBuffer = m.Store.TakeInto(m.logBuffer, pt.id)
		m.logBuffer = m.logBuffer[len(m.logBuffer):]
	default:
		if ch, m.logBuffer = m.Store.TakeInto(m.logBuffer, pt.id); ch.Last > 0 {
			h.log = changeLog{last: ch.Last, paused: h.log.paused}
		}
		m.logBuffer = m.logBuffer[:0]
		return
	}
	if ch.Last > 0 {
		m.disturb(pt)
		h.log.append(LogSegment{Changes: ch})
	}
}

// trimLog deletes the segments that every copy has acknowledged. If nobody needs changes, the store stops recording them. This
// node must hold pt.
func (m *core) trimLog(pt *partition) {
	h, l := pt.holding, &pt.holding.log
	acked, keeps := m.hooks.keepsLog(pt)
	if !keeps {
		acked = math.MaxUint64
	}
	for _, c := range h.copies {
		if c.state >= copyInstalling || c.registered {
			acked = min(acked, c.acked)
		}
	}
	n := 0
	for ; n < len(l.segments) && l.segments[n].Last <= acked; n++ {
		l.bytes -= l.segments[n].size()
	}
	l.segments = slices.Delete(l.segments, 0, n)
	if cap(l.segments) > max(4*len(l.segments), maxSpareSegments) {
		l.segments = append([]LogSegment(nil), l.segments...)
	}
	if len(h.copies) == 0 && !keeps && !m.alwaysRecords {
		m.setRecording(pt, false)
	}
}

// setRecording resumes or pauses the recording of changes of pt, which this node must hold. If that is a switch, it empties the
// log. All that changes in a pause counts as one change, which is never logged: a copy that lacks it needs a snapshot.
func (m *core) setRecording(pt *partition, on bool) {
	if l := &pt.holding.log; l.paused == on {
		*l = changeLog{last: m.Store.Pause(pt.id, !on), paused: !on}
	}
}
