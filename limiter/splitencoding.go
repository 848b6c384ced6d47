package limiter

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
)

// Splits and their entries are skippable records: see extension.go. Readers ignore bytes that a later release
// has added at the end of one.

// A splitRecord is a decoded record with one of the tags for splits.
type splitRecord struct {
	tag   uint64
	split Split
	id    leaseID
	entry splitEntry
}

func appendField(b []byte, tag byte, content []byte) []byte {
	return append(binary.AppendUvarint(append(b, tag), uint64(len(content))), content...)
}

// split records that a split begins or ends. r may be nil.
func (r *recorder) split(tag byte, s *Split, now Instant) {
	if r != nil {
		r.begin(changeSkippable, now)
		r.bookkeeping++
		r.buf = appendField(r.buf, tag, s.append(nil))
	}
}

// splitEntry records an entry as it is now. r may be nil.
func (r *recorder) splitEntry(id leaseID, e splitEntry, now Instant) {
	if r != nil {
		r.begin(changeSkippable, now)
		r.buf = appendField(r.buf, tagSplitEntry, e.append(nil, id, now))
	}
}

// clone returns a copy that later changes of s don't affect. s may be nil.
func (s *splits) clone() splits {
	if s == nil {
		return splits{}
	}
	return splits{open: s.open, entries: maps.Clone(s.entries), bytes: s.bytes}
}

// size returns about how many bytes appendToSnapshot appends.
func (s *splits) size() int {
	const perSplit = 128
	return len(s.open)*perSplit + int(s.bytes)
}

// appendToSnapshot appends the splits and their entries. base is the snapshot's.
func (s *splits) appendToSnapshot(b []byte, base Instant) []byte {
	var content []byte
	for i := range s.open {
		content = s.open[i].append(content[:0])
		b = appendField(append(b, snapSkippable), tagSplit, content)
	}
	for _, id := range s.sortedIDs() {
		content = s.entries[id].append(content[:0], id, base)
		b = appendField(append(b, snapSkippable), tagSplitEntry, content)
	}
	return b
}

// sortedIDs returns the leases that have entries, always in the same order. s may be nil.
func (s *splits) sortedIDs() []leaseID {
	if s == nil {
		return nil
	}
	return slices.SortedFunc(maps.Keys(s.entries), func(a, b leaseID) int {
		byKey := cmp.Or(cmp.Compare(a.key.lo, b.key.lo), cmp.Compare(a.key.hi, b.key.hi))
		return cmp.Or(byKey, a.run.compare(b.run), cmp.Compare(a.nonce, b.nonce))
	})
}

func (s *Split) append(b []byte) []byte {
	b = binary.AppendUvarint(b, s.Number)
	b = binary.AppendUvarint(b, uint64(s.Began))
	b = binary.AppendUvarint(b, uint64(len(s.Away)))
	for _, name := range s.Away {
		b = appendString(b, name)
	}
	return b
}

func (r *reader) split() (s Split) {
	s.Number = r.number(1, math.MaxInt64, "number")
	s.Began = r.optionalInstant()
	for range r.number(0, maxAwaited, "nodes") {
		s.Away = append(s.Away, r.string())
	}
	return s
}

// append encodes the entry. Its lease or tombstone is as in a snapshot, and noMoreLeases stands for neither.
// A tombstone is followed by its amount.
func (e splitEntry) append(b []byte, id leaseID, base Instant) []byte {
	b = appendIdentity(b, id.key)
	for _, n := range [...]uint64{id.run.hi, id.run.lo, id.nonce} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = binary.AppendUvarint(b, e.first)
	b = binary.AppendUvarint(b, e.last)
	switch {
	case e.lease != nil:
		b = e.lease.appendToSnapshot(b, base)
	case e.dead != nil:
		b = e.dead.appendToSnapshot(b, base)
		b = binary.AppendUvarint(b, uint64(e.dead.amount()))
	default:
		b = append(b, noMoreLeases)
	}
	b = append(b, boolByte(e.isGivenBack), boolByte(e.report != nil))
	if e.report != nil {
		b = e.report.append(b)
	}
	return b
}

func (r *reader) splitEntry() (id leaseID, e splitEntry) {
	id = leaseID{r.identity(), RunHash{r.uint64(), r.uint64()}, r.uint64()}
	e.first = r.number(0, math.MaxInt64, "first split")
	e.last = r.number(0, math.MaxInt64, "last split")
	if kind := r.byte(); kind != noMoreLeases {
		if l, dead, live := r.leaseOf(kind); live {
			e.lease = &l
		} else {
			e.dead = &dead
			if amount := r.number(0, uint64(knownAmount(MaxCost)), "amount"); dead.settled() {
				dead.setSettled(optionalAmount(amount))
			}
		}
	}
	e.isGivenBack = r.bool()
	if r.bool() {
		e.report = r.report()
	}
	return id, e
}

func (r *releaseReport) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(r.at))
	b = append(b, boolByte(r.lacksLease), boolByte(r.cost != nil))
	if r.cost != nil {
		b = binary.AppendUvarint(b, uint64(*r.cost))
	}
	b = binary.AppendUvarint(b, uint64(len(r.used)))
	for i := range r.used {
		b = binary.AppendUvarint(appendString(b, r.used[i].Name), uint64(r.used[i].Cost))
	}
	b = binary.AppendUvarint(b, uint64(len(r.counted)))
	for _, c := range r.counted {
		b = binary.AppendUvarint(appendIdentity(b, c.record), uint64(c.units))
	}
	return b
}

func (r *reader) report() *releaseReport {
	decoded := &releaseReport{at: r.optionalInstant(), lacksLease: r.bool()}
	if r.bool() {
		decoded.cost = new(Cost(r.number(0, uint64(MaxCost), "cost")))
	}
	for n := r.number(0, uint64(len(r.b)), "meters"); n > 0 && r.err == nil; n-- {
		decoded.used = append(decoded.used, Meter{Name: r.string(), Cost: Cost(r.number(0, uint64(MaxCost), "cost"))})
	}
	for n := r.number(0, uint64(len(r.b)), "records"); n > 0 && r.err == nil; n-- {
		decoded.counted = append(decoded.counted, countedUnits{r.identity(), uint32(r.number(0, MaxLimit, "units"))})
	}
	return decoded
}

// splitRecord decodes the content of a field with one of the tags for splits.
func (r *reader) splitRecord(tag uint64, field []byte) *splitRecord {
	content := reader{b: field, base: r.base, shift: r.shift, now: r.now}
	record := &splitRecord{tag: tag}
	if tag == tagSplitEntry {
		record.id, record.entry = content.splitEntry()
	} else {
		record.split = content.split()
	}
	if content.err != nil {
		r.fail("a split: %w", content.err)
	}
	return record
}

func (s *state) applySplitRecord(r *splitRecord) {
	switch r.tag {
	case tagSplit:
		s.addSplit(r.split)
	case tagSplitBegins:
		s.beginSplit(r.split)
	case tagSplitEnds:
		s.endSplit(r.split.Number)
	case tagSplitEntry:
		s.putEntry(r.id, r.entry)
	}
}
