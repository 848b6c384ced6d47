package limiter

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

// A usage mark says that SetUsage has replaced a key's daily or monthly count. Without it, a merge
// could not tell a corrected count from one that merely lacks hits: a disk may have an old state of a
// partition, and a merge adds up all sections. mergemarks.go has the rules for merges.
//
// Invariants:
//   - A key or meter has at most one mark for each calendar unit, that of the latest SetUsage.
//   - The period records of that unit have no hits from before the mark. Other records are not affected.
//   - A mark belongs to the section that has its instant, like a hit. It shifts together with the hit
//     that has the new count, so the two are always in the same section.
//   - A mark is recorded in the same batch of changes as the new count, so a copy or a disk has both
//     or neither.
//   - A mark expires after monthLifetime. By then every count that it replaced has expired too.
//
// Marks are skippable records, which files of release 0.3.0 lack. A state without a mark may therefore have
// the new count all the same. Losing a mark loses only its protection.

// A usageMark describes the latest SetUsage of one count.
type usageMark struct {
	at Instant
	// id tells marks apart. Their instants can't, because they shift whenever a state moves.
	id uint32
	// period is the one that got the count. A count of 0 leaves no record that could tell. It is zero
	// if the key was reset since.
	period period
}

func (m usageMark) hasExpired(now Instant) bool { return now.Sub(m.at) >= monthLifetime }

// A countID names the daily or monthly count of a key or meter, whatever the period. It is the identity
// of its period records without their dates.
type countID Identity

func (id Identity) count(unit calendarUnit) countID { return countID(id.ofPeriod(unit, period{})) }

// countOfRecord returns the count that a period record belongs to. For any other record the result
// names no count, because its periodFlag differs.
func countOfRecord(id Identity) countID { return countID{id.hi >> unitShift << unitShift, id.lo} }

func (c countID) unit() calendarUnit {
	unit, _ := Identity(c).period()
	return unit
}

// A markedCount is a mark as it is sent and stored.
type markedCount struct {
	count countID
	usageMark
}

// usageMarks are the marks of one state. They are in Go's heap, and take about 64 bytes each.
type usageMarks struct {
	byCount   map[countID]usageMark
	nextSweep Instant
	inTable   *atomic.Int64 // Table.marks; nil unless the state is a partition's
}

func (m *usageMarks) get(count countID, now Instant) (usageMark, bool) {
	mark, ok := m.byCount[count]
	if !ok || mark.hasExpired(now) {
		return usageMark{}, false
	}
	return mark, true
}

func (m *usageMarks) put(mark markedCount) {
	if m.byCount == nil {
		m.byCount = make(map[countID]usageMark)
	}
	before := len(m.byCount)
	m.byCount[mark.count] = mark.usageMark
	m.addToTable(len(m.byCount) - before)
}

func (m *usageMarks) addToTable(n int) {
	if m.inTable != nil {
		m.inTable.Add(int64(n))
	}
}

// countIn has the marks count in a table's total from now on.
func (m *usageMarks) countIn(total *atomic.Int64) {
	m.inTable = total
	m.addToTable(len(m.byCount))
}

func (m *usageMarks) release() {
	m.addToTable(-len(m.byCount))
	m.byCount = nil
}

// sweep frees the marks that have expired. It looks at all of them, and so does that only once an hour.
func (m *usageMarks) sweep(now Instant) {
	if len(m.byCount) == 0 || now < m.nextSweep {
		return
	}
	m.nextSweep = now.Add(time.Hour)
	before := len(m.byCount)
	maps.DeleteFunc(m.byCount, func(_ countID, mark usageMark) bool { return mark.hasExpired(now) })
	m.addToTable(len(m.byCount) - before)
	if len(m.byCount) <= before/2 {
		m.byCount = maps.Collect(maps.All(m.byCount)) // a map never shrinks
	}
}

// endAt moves the marks that are after the given instant back to it, as endHitsAt does with hits.
func (m *usageMarks) endAt(end Instant) {
	for count, mark := range m.byCount {
		if mark.at > end {
			mark.at = end
			m.byCount[count] = mark
		}
	}
}

// list returns a copy of the marks, in no order.
func (m *usageMarks) list() []markedCount {
	all := make([]markedCount, 0, len(m.byCount))
	for count, mark := range m.byCount {
		all = append(all, markedCount{count, mark})
	}
	return all
}

// sortMarks puts marks in an order that depends only on their counts, so that the same state always
// gives the same bytes.
func sortMarks(marks []markedCount) {
	slices.SortFunc(marks, func(a, b markedCount) int {
		return cmp.Or(cmp.Compare(a.count.lo, b.count.lo), cmp.Compare(a.count.hi, b.count.hi))
	})
}

// hasRoomForMark reports whether the count may get a mark. A count of 0 needs no record, so marks have
// a limit of their own.
func (t *Table) hasRoomForMark(p *partition, count countID) bool {
	_, replaces := p.marks.byCount[count]
	return replaces || t.marks.Load() < t.maxKeys
}

// markUsage notes that the count of this period is set at now.
func (p *partition) markUsage(count countID, of period, now Instant) {
	// The id differs from the previous one, and almost certainly from any that another node chooses.
	id := p.marks.byCount[count].id + 1 + uint32(now)>>1
	p.putMark(markedCount{count, usageMark{at: now, id: id, period: of}}, tagUsageSet, now)
}

// emptyCount empties all period records of a count. The holder names those that it has, but a copy may
// have another: that of an earlier period, which the holder has already swept.
func (s *state) emptyCount(count countID) {
	s.records.eachOfFamily(Identity(count), func(r *record) {
		if countOfRecord(r.id) == count {
			h := s.history(r)
			h.clear()
		}
	})
}

// clearMarkedPeriods makes the marks of the key or meter id forget their periods, so that no settlement
// brings one back after a reset.
func (p *partition) clearMarkedPeriods(id Identity, now Instant) {
	for unit := range calendarUnits {
		if mark, _ := p.marks.get(id.count(unit), now); mark.period != (period{}) {
			mark.period = period{}
			p.putMark(markedCount{id.count(unit), mark}, tagUsageMark, now)
		}
	}
}

// putMark stores a mark, and records that for the copies.
func (p *partition) putMark(mark markedCount, tag byte, now Instant) {
	p.marks.put(mark)
	if r := p.recorder; r != nil {
		r.begin(changeSkippable, now)
		r.buf = mark.appendField(r.buf, tag, now)
	}
}

// maxMarkSize is an upper bound of the bytes that a mark takes in a snapshot.
const maxMarkSize = 3 + 16 + binary.MaxVarintLen64 + 8

// appendField appends the mark as the field of a skippable record. base must be that of the snapshot
// or, in a change, the time of the change.
func (m *markedCount) appendField(b []byte, tag byte, base Instant) []byte {
	var room [maxMarkSize]byte
	content := appendIdentity(room[:0], Identity(m.count))
	content = binary.AppendVarint(content, int64(m.at-base))
	content = binary.BigEndian.AppendUint64(content, uint64(m.id)<<32|uint64(m.period.start)<<16|uint64(m.period.end))
	return append(append(b, tag, byte(len(content))), content...)
}

// usageMark decodes the content of a field that appendField has written. It ignores bytes that a later
// release has added at the end.
func (r *reader) usageMark(field []byte) (m markedCount) {
	content := reader{b: field, base: r.base, shift: r.shift, now: r.now}
	m.count = countOfRecord(content.identity())
	m.at = content.admitted(content.sent("instant"), "instant")
	rest := content.uint64()
	m.id, m.period = uint32(rest>>32), period{Date(rest >> 16), Date(rest)}
	if content.err != nil {
		r.fail("a usage mark: %w", content.err)
	}
	return m
}
