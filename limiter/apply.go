package limiter

import (
	"fmt"
	"time"
)

// ApplyFrom applies a holder's changes, in their order, to the copy of p that this table keeps. The first of them has
// sequence from. first is the sequence of the first change that the copy lacks: those before it are skipped. The table
// does not remember which changes it has. So the caller counts them, and leaves no gap: from must not be above first.
//
// The instants in changes are the sender's. shift is what to add to make them this node's; now is this node's. The
// error says that changes are not valid, or that too many keys have leases; then nothing has changed. ApplyFrom needs
// no permit and checks no limit, takes new keys even beyond MaxKeys, and records nothing. It locks the partition until
// it is done, and keeps no reference to changes. Only nodes call it.
func (t *Table) ApplyFrom(p PartitionID, changes []byte, from, first uint64, shift time.Duration, now Instant) error {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	part.advanceClock(now)
	keys := part.records.n
	if _, err := part.applyChanges(changes, from, first, shift, now); err != nil {
		return fmt.Errorf("changes: %w", err)
	}
	t.keys.Add(int64(part.records.n) - int64(keys))
	return nil
}

// ApplyFrom applies to d changes that were made after the state in it, and returns the sequence of the last. The first of them
// has sequence from; those before sequence first, which must not be below from, are skipped. shift is what to add to the sender's
// instants to make them this node's. After an error d is unchanged. d must have been neither used nor released. Only nodes call
// it.
func (d *Decoded) ApplyFrom(changes []byte, from, first uint64, shift time.Duration, now Instant) (last uint64, err error) {
	n, err := d.state.applyChanges(changes, from, first, shift, now)
	if err != nil {
		return 0, fmt.Errorf("changes: %w", err)
	}
	return from + uint64(n) - 1, nil
}

// A change is a decoded change. Its kind says which of the fields have a meaning. Its instants are already this
// node's.
type change struct {
	kind byte
	hitChange
	limit    uint32
	by       Instant // how much later leases expire
	lease    Lease
	dead     tombstone
	doubt    doubt
	timeline timeline
	note     note
	mark     markedCount
	accepted doubtSet
	split    *splitRecord
	summary  *recordSummary
}

// A hitChange is the change that one admitted request made: most changes are hits.
type hitChange struct {
	at        Instant
	id        Identity
	units     uint32
	quantum   int64 // ms
	retention int64 // ms: the longest window of the tier
}

// applyChanges decodes all of b and then applies the changes in it. The first has sequence from; those before sequence first are
// skipped. shift is what to add to the sender's instants to make them this node's; now is this node's. It returns how many
// changes b has, the skipped ones included. After an error nothing has changed. The caller counts new records in Table.keys, if s
// is the state of a partition. That partition must be locked. The error says that b is not valid, or that too many keys have
// leases. It records nothing for the copies.
//
// Up to hitBatch hits, as b mostly has, are decoded once; anything else is decoded twice. Successive hits are applied
// in batches.
func (s *state) applyChanges(b []byte, from, first uint64, shift time.Duration, now Instant) (n int, err error) {
	r := newReader(b, formatChanges, shift, now)
	largest := uint32(r.number(0, MaxLimit, "largest limit"))
	again := r
	r.validateOnly = true
	var c change
	var hits [hitBatch]hitChange
	onlyHits, leases := true, 0
	var newKeys uint32 // keys without a record; some may be counted more than once
	var lastID Identity
	for ; r.change(&c); n++ {
		switch c.kind {
		case changeHit:
			if n < len(hits) {
				hits[n] = c.hitChange
			}
			continue
		case changeLease, changeTombstone, changeCostedLease, changeSettled:
			leases++
			fallthrough
		case changeMerged:
			if c.id != lastID && s.find(c.id) == nil {
				newKeys++
			}
			lastID = c.id
		}
		onlyHits = false
	}
	switch {
	case r.err != nil:
		return 0, r.err
	case leases > 0 && leases > s.sets.room():
		return 0, errTooManyLeases
	}
	s.largest = max(s.largest, largest)
	last := min(c.at, now)
	if onlyHits && n <= len(hits) {
		skipped := min(uint64(n), max(first, from)-from)
		s.applyHits(hits[skipped:n], now)
		s.replayed = max(s.replayed, last)
		return n, nil
	}
	s.records.reserve(newKeys) // old data directories have merges whose keys come in order, see insertInOrder
	r = again
	batch := hits[:0]
	for seq := from; r.change(&c); seq++ {
		if seq < first {
			continue
		}
		hit := c.kind == changeHit
		if !hit || len(batch) == len(hits) {
			s.applyHits(batch, now)
			batch = batch[:0]
		}
		if hit {
			batch = append(batch, c.hitChange)
		} else {
			s.apply(&c, now)
		}
	}
	s.applyHits(batch, now)
	s.replayed = max(s.replayed, last)
	return n, nil
}

// change decodes the next change into c, and applies nothing. Before the first call the caller must have read the
// header and the largest limit that follows it. change returns false at the end of the bytes and after an error: r.err
// tells which. The next call overwrites c, the entries of its timeline included.
func (r *reader) change(c *change) bool {
	if r.err != nil || len(r.b) == 0 {
		return false
	}
	c.kind = r.byte()
	sent := r.sent("instant")
	c.at, r.base = r.admitted(sent, "instant"), sent
	if namesKey(c.kind) {
		c.id = r.identity()
	}
	switch c.kind {
	case changeHit:
		c.units = uint32(r.number(1, uint64(MaxCost), "units"))
		c.quantum = r.number64(1, MaxPer.Milliseconds()/1000, "quantum")
		c.retention = r.number64(MinPer.Milliseconds(), MaxPer.Milliseconds(), "retention")
	case changeRetention:
		c.retention = r.number64(MinPer.Milliseconds(), MaxPer.Milliseconds(), "retention")
	case changeLargest:
		c.limit = uint32(r.number(1, MaxLimit, "limit"))
	case changeMerged:
		r.timeline(&c.timeline)
	case changeLease:
		if c.lease = r.lease(); c.id == notesKey {
			c.kind, c.note = changeNote, r.note(&c.lease)
		}
	case changeTombstone, changeSettled:
		c.dead = r.tombstone(c.kind == changeSettled)
	case changeCostedLease:
		c.lease = r.costedLease()
	case changeExtended:
		c.by = Instant(r.number64(1, int64(MaxPer), "time"))
	case changeReset:
	case changeDoubt:
		c.doubt = r.doubt()
	case changeSkippable:
		switch record := r.skippable(); record.tag {
		case tagUsageMark:
			c.kind, c.mark = changeUsageMark, record.mark
		case tagSplit, tagSplitBegins, tagSplitEnds, tagSplitEntry:
			c.kind, c.split = changeSplit, record.split
		case tagUsageSet:
			c.kind, c.mark = changeUsageSet, record.mark
		case tagSummary:
			c.kind, c.summary = changeSummary, record.summary
		case tagAccepted:
			c.kind, c.accepted = changeAccepted, record.accepted
		}
	default:
		r.fail("a change of kind %d is not known", c.kind)
	}
	return r.err == nil
}

// namesKey reports whether a change of this kind begins with an identity.
func namesKey(kind byte) bool {
	return kind != changeLargest && kind != changeExtended && kind != changeDoubt && kind != changeSkippable
}

// apply makes a change that is not a hit; applyHits makes those. For a key that s does not know, it makes a record, except that
// changeRetention and changeReset do nothing then. For a lease or a tombstone, s.sets must have room. apply records nothing for
// the copies. If s is a partition's, the caller holds its lock and corrects Table.keys. Pointers to other records may be void
// afterwards.
//
// As expired it drops only hits that had expired both when the holder made the change and at now. So the copy keeps
// all that the holder kept.
func (s *state) apply(c *change, now Instant) {
	expiredAt := min(c.at, now)
	switch c.kind {
	case changeRetention:
		if h := s.history(s.find(c.id)); h.record != nil {
			h.extendRetention(c.retention, s.expiredAt(h.record, expiredAt))
		}
	case changeLargest:
		s.largest = max(s.largest, c.limit)
	case changeMerged:
		s.mergeHistory(s.findOrInsert(c.id), &c.timeline, expiredAt)
	case changeLease, changeCostedLease:
		if s.isLog && c.lease.Expiry <= c.at { // it was revived, so its units may be from before the log
			c.lease.Taken.Kept = true
		}
		s.sets.getOrCreate(s.findOrInsert(c.id)).replaceRun(c.lease).granted.read = s.read
		if c.lease.Acquired == c.at && !c.lease.Adopted {
			s.holderDecided, s.holderEpoch = max(s.holderDecided, expiredAt), epochOf(c.lease.Nonce)
		}
	case changeTombstone, changeSettled:
		c.dead.setRead(s.read)
		s.endLease(s.findOrInsert(c.id), c.dead, expiredAt)
	case changeExtended:
		s.extendLeases(c.by)
	case changeReset:
		s.forget(c.id)
	case changeDoubt:
		s.addDoubt(c.doubt)
	case changeAccepted:
		s.acceptDoubts(c.accepted)
	case changeSplit:
		s.applySplitRecord(c.split)
	case changeSummary:
		s.applySummary(c.summary, expiredAt)
	case changeNote:
		s.applyNote(&c.note)
	case changeUsageMark:
		s.marks.put(c.mark)
	case changeUsageSet:
		s.marks.put(c.mark)
		s.emptyCount(c.mark.count)
	}
}

// hitBatch is how many hits applyHits takes at a time.
const hitBatch = 16

// applyHits counts up to hitBatch hits that the holder admitted, and checks no limit. s.largest must be at least the holder's, or
// units that still count may be dropped. Keys that s does not know get a record. If s is a partition's, the caller holds its lock
// and counts these in Table.keys. Nothing is recorded for the copies. Pointers to records may be void afterwards.
//
// It finds all records first, so that the memory of one is fetched while others are counted.
func (s *state) applyHits(hits []hitChange, now Instant) {
	var found [hitBatch]*record
	for i := range hits {
		if found[i] = s.find(hits[i].id); found[i] != nil && found[i].isLong() {
			found[i].prefetchChunks(hits[i].retention, hits[i].at, &s.chunks)
		}
	}
	records := s.records.n
	for i := range hits {
		r := found[i]
		if r == nil || s.records.n != records { // an insertion has moved the others
			r = s.findOrInsert(hits[i].id)
		}
		s.applyHit(r, &hits[i], now)
		s.holderDecided = max(s.holderDecided, min(hits[i].at, now))
	}
}

// applyHit counts a hit in r, a record of s, at hit.at; it ignores hit.id. It checks no limit and records nothing for the copies.
// It drops the hits that had expired both at hit.at and at now, and thins and trims the history itself. Units that would raise
// the history above maxTotal are not counted. If s is a partition's, that must be locked.
func (s *state) applyHit(r *record, hit *hitChange, now Instant) {
	h, expiredAt := s.history(r), s.expiredAt(r, min(hit.at, now))
	h.extendRetention(hit.retention, expiredAt)
	if hit.retention == monthRetention {
		h.foldBefore(hit.at)
	}
	if room := maxTotal - h.total; room > 0 {
		if h.add(min(hit.units, room), hit.quantum, hit.at) {
			h.thin(s.periods.ofCopied(int64(h.retention)), s.sections, expiredAt)
		}
		h.trim(s.unitsToKeep(r))
	}
}

// expiredAt returns the instant as of which the hits in r expire, if the present is now. A log keeps them for as long
// as any window lasts, because it doesn't know the key's earlier tiers.
func (s *state) expiredAt(r *record, now Instant) Instant {
	if s.isLog {
		return max(0, now.Add(-MaxPer)+millis(int64(r.retention)))
	}
	return now
}

// unitsToKeep returns how many units the history in r must keep.
func (s *state) unitsToKeep(r *record) uint32 {
	if isPeriodRetention(int64(r.retention)) {
		return periodUnits
	}
	return s.slidingUnitsToKeep(r)
}

// extendRetention drops the entries that have expired at now by the record's retention. Then it raises that retention
// to the given milliseconds, unless it is longer already. An empty history takes the new retention even if the old one
// was longer. h must have a record.
func (h *history) extendRetention(retention int64, now Instant) {
	if h.expire(now); h.total == 0 {
		h.retention = 0
	}
	h.retention = max(h.retention, uint32(retention))
}

// extendLeases lets all leases and tombstones expire later by the given time. An expired one that was not forgotten
// yet may be live again. It records nothing.
func (s *state) extendLeases(by Instant) {
	for _, set := range s.sets.sets {
		if set != nil {
			set.extendAll(by)
		}
	}
}
