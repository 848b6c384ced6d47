package limiter

import (
	"cmp"
	"slices"
	"time"
)

// This file keeps what a partition needs to know about leases when the sides of a network split meet
// again. mergereleases.go uses it.
//
// A lease that is open when the network splits may be known on both sides, and released on either.
// Leases and tombstones expire within minutes, and a split can last for days. So the holder notes a
// split whenever it loses contact with a member, and the state then keeps an entry for each lease that is
// open at that moment:
//
//	      a release here, or one that is merged
//	open ───────────────────────────────────────▶ ended: the entry has the tombstone
//
// An open lease that has expired is called lapsed. It has no slot, and its estimate stays counted, but a
// release can still settle it. A lease that is granted during the split gets an entry when it lapses or ends,
// because another side may have got its release, or may have got the lease while the link was up for a moment.
//
// A release that can't be described by tombstones alone also leaves a report in the entry. That is a
// release of a lease that this side has never had, or one that has counted more units.
//
// What holds:
//   - An entry stays until all splits during which its lease was open have ended.
//   - The memory doesn't depend on how long a member is missing. The entries are those of the leases that
//     were open at up to maxSplits moments, and more only while there is room: see splitroom.go.
//   - Copies and disks have the entries too. Files of release 0.5.0 and earlier have none.

// A Split is a time during which other nodes may decide for a partition too. Only nodes need it.
type Split struct {
	Number uint64 // higher for later splits of the same state
	Began  Instant
	Away   []string // the nodes that may be on another side; none if they are not known
}

// maxSplits is how many splits a state remembers: the first, which may last long, and the latest.
const maxSplits = 8

// splits are the splits of a state that haven't ended, with the entries of their leases. The methods
// that only read accept a nil receiver.
type splits struct {
	open       []Split // the oldest first. The slice is replaced and never changed, as others share it
	entries    map[leaseID]splitEntry
	bytes      int64 // about how much memory the entries take, without their leases
	leaseBytes int64 // and how much those take
	// returnable is what the open leases of all keys may return together, and so an upper bound for each key.
	returnable int64

	counting     *releaseReport // of the release that is being settled, or nil
	mergingUntil Instant        // a merge is expected to bring more leases before this instant
}

// A leaseID names a lease or a meter's reservation within a partition.
type leaseID struct {
	key   Identity
	run   RunHash
	nonce uint64
}

// A splitEntry is what a state remembers of one lease. What its pointers refer to never changes.
type splitEntry struct {
	first, last uint64     // the numbers of the splits that need the entry
	lease       *Lease     // as it was granted; nil once it has ended, or if this side has never had it
	dead        *tombstone // nil unless it has ended
	isGivenBack bool       // a node has ended it, and not a client
	report      *releaseReport
}

func (e splitEntry) bytes() int64 {
	const entryBytes, reportBytes, itemBytes = 160, 96, 128
	if e.report == nil {
		return entryBytes
	}
	return entryBytes + reportBytes + itemBytes*int64(len(e.report.used)+len(e.report.counted))
}

func (e splitEntry) leaseBytes() int64 {
	if e.lease == nil {
		return 0
	}
	return leaseBytes + int64(e.lease.size())
}

func (e splitEntry) returnable() int64 {
	if e.lease == nil {
		return 0
	}
	return int64(e.lease.returnable())
}

// Splits returns the splits of p that haven't ended. The caller must not change them. Only nodes call it.
func (t *Table) Splits(p PartitionID) []Split {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.splits == nil {
		return nil
	}
	return part.splits.open
}

// BeginSplit notes that the nodes in away may decide for p too, and records that for the copies.
// recent are the last changes of p, which those nodes may lack. p must have forgotten no lease
// since the instant began. Only nodes call it.
func (t *Table) BeginSplit(p PartitionID, away []string, recent []Changes, began, now Instant) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	now = part.advanceClock(now)
	split := Split{Number: part.splits.lastNumber() + 1, Began: began, Away: away[:min(len(away), maxAwaited)]}
	part.beginSplit(split)
	part.recorder.split(tagSplitBegins, &split, now)
	for _, changes := range recent {
		part.rememberSettlements(changes, now)
	}
}

// EndSplit forgets a split of p, and records that for the copies. Only nodes call it.
func (t *Table) EndSplit(p PartitionID, number uint64, now Instant) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	part.endSplit(number)
	part.recorder.split(tagSplitEnds, &Split{Number: number}, part.advanceClock(now))
}

func (s *splits) lastNumber() uint64 {
	if !s.areOpen() {
		return 0
	}
	return s.latest().Number
}

func (s *splits) latest() Split { return s.open[len(s.open)-1] }

func (s *splits) areOpen() bool { return s != nil && len(s.open) > 0 }

// haveNames reports whether any node is known to be away. A split without names is usually just the
// cluster's first start.
func (s *splits) haveNames() bool {
	return s != nil && slices.ContainsFunc(s.open, func(x Split) bool { return len(x.Away) > 0 })
}

// entry returns the entry of a lease, or the zero entry. The run may be that of a former lease.
func (s *splits) entry(id leaseID) (leaseID, splitEntry) {
	if s != nil {
		for _, run := range id.run.andFormer(id.nonce) {
			kept := leaseID{id.key, run, id.nonce}
			if e, ok := s.entries[kept]; ok {
				return kept, e
			}
		}
	}
	return id, splitEntry{}
}

func (s *state) ensureSplits() {
	if s.splits == nil {
		s.splits = &splits{entries: make(map[leaseID]splitEntry)}
	}
}

// addSplit adds a split without any entries.
func (s *state) addSplit(split Split) {
	s.ensureSplits()
	s.splits.open = append(slices.Clip(s.splits.open), split)
	if open := s.splits.open; len(open) > maxSplits {
		s.endSplit(open[1].Number)
	}
}

// beginSplit adds a split, with an entry for each lease that can be settled.
func (s *state) beginSplit(split Split) {
	s.addEntries(split.Number)
	s.addSplit(split)
}

// addEntries gives each lease that can be settled an entry, which stays for the split with this number.
func (s *state) addEntries(number uint64) {
	s.eachLease(func(key Identity, set *leaseSet, l *Lease) {
		s.addEntry(key, set, l, number, number)
	})
}

// addEntry gives a lease of set an entry for the splits from first to last, if it can be settled.
func (s *state) addEntry(key Identity, set *leaseSet, l *Lease, first, last uint64) {
	if !l.hasCost() || l.Adopted {
		return
	}
	if l.Acquired <= set.resetAt {
		l = l.withoutRefund()
	}
	id, e := s.splits.entry(leaseID{key, l.Run, l.Nonce})
	s.putEntry(id, splitEntry{first: cmp.Or(e.first, first), last: last, lease: l})
}

// eachLease calls f for every lease of s, including those that have expired and aren't forgotten yet.
func (s *state) eachLease(f func(key Identity, set *leaseSet, l *Lease)) {
	for _, set := range s.sets.sets {
		if set == nil {
			continue
		}
		key := s.keyOf(set)
		for l := range set.liveAt(beforeAll) {
			f(key, set, l)
		}
	}
}

// endSplit removes a split, and the entries that no other one needs.
func (s *state) endSplit(number uint64) {
	old := s.splits
	if old == nil {
		return
	}
	s.forgetSplits()
	open := slices.DeleteFunc(slices.Clone(old.open), func(x Split) bool { return x.Number == number })
	if len(open) == 0 {
		return
	}
	s.ensureSplits() // with a new map, as a map never shrinks
	s.splits.open, s.splits.mergingUntil = open, old.mergingUntil
	for id, e := range old.entries {
		if slices.ContainsFunc(open, func(x Split) bool { return e.first <= x.Number && x.Number <= e.last }) {
			s.putEntry(id, e)
		}
	}
}

func (s *state) forgetSplits() {
	if s.splits != nil {
		s.sets.memory.Add(-s.splits.bytes)
		s.splitRoom.used.Add(-s.splits.bytes - s.splits.leaseBytes)
		s.splits = nil
	}
}

// putEntry adds or replaces an entry. Its memory counts as that of leases.
func (s *state) putEntry(id leaseID, e splitEntry) {
	s.ensureSplits()
	if old, ok := s.splits.entries[id]; ok {
		s.countEntry(old, -1)
	}
	s.splits.entries[id] = e
	s.countEntry(e, 1)
}

// countEntry adds an entry to the totals if sign is 1, and subtracts it if sign is -1.
func (s *state) countEntry(e splitEntry, sign int64) {
	s.splits.bytes += sign * e.bytes()
	s.splits.leaseBytes += sign * e.leaseBytes()
	s.splits.returnable += sign * e.returnable()
	s.sets.memory.Add(sign * e.bytes())
	s.splitRoom.used.Add(sign * (e.bytes() + e.leaseBytes()))
}

// recordEntry is putEntry, and records that for the copies.
func (p *partition) recordEntry(id leaseID, e splitEntry, now Instant) {
	p.putEntry(id, e)
	p.recorder.splitEntry(id, e, now)
}

// rememberSettlements adds an entry for each lease that the changes settle. Another side may still have it
// as open. The changes don't say whether a client has released it.
func (p *partition) rememberSettlements(changes Changes, now Instant) {
	r := newReader(changes.Bytes, formatChanges, 0, now)
	r.number(0, MaxLimit, "largest limit")
	r.validateOnly = true
	number := p.splits.lastNumber()
	for c := new(change); r.change(c); {
		if c.kind != changeSettled {
			continue
		}
		id, e := p.splits.entry(leaseID{c.id, c.dead.run, c.dead.nonce})
		if e.lease == nil {
			isGivenBack := e.isGivenBack || e.dead == nil
			p.recordEntry(id, splitEntry{last: number, dead: new(c.dead), isGivenBack: isGivenBack, report: e.report}, now)
		}
	}
}

// retryTime is how long after a split has begun clients may still repeat an acquisition whose response they have lost.
const retryTime = 10 * time.Second

// noteEnd keeps dead in the entry of the lease that it ends. l is that lease, or nil if it is in no set.
func (s *state) noteEnd(key Identity, dead tombstone, l *lease) {
	id, e := s.splits.entry(leaseID{key, dead.run, dead.nonce})
	switch {
	case e.lease != nil, l != nil && e.dead != nil: // a lease that was given back can be granted again
	case l != nil && e == splitEntry{} && dead.settled() && s.hasRoomForEnded(&l.granted):
		e.last = s.splits.lastNumber()
	default:
		return
	}
	e.lease, e.dead, e.isGivenBack = nil, new(dead), false
	s.putEntry(id, e)
}

// hasRoomForEnded reports whether l, which was granted during a split, gets an entry when it ends. One that may have a
// twin on another side comes first.
func (s *state) hasRoomForEnded(l *Lease) bool {
	if !s.splits.haveNames() {
		return false
	}
	mayHaveTwin := l.Acquired.Sub(s.splits.latest().Began) < retryTime
	return s.splitRoom.has(roomForEnded) || mayHaveTwin && s.splitRoom.has(roomForTwins)
}

// mergePause is the longest time between two batches of a merge that hasn't been given up.
const mergePause = 250 * time.Millisecond

// noteMerging notes whether the merge that has just done a batch has leases left. s may be nil.
func (s *splits) noteMerging(hasLeases bool, now Instant) {
	if s == nil {
		return
	}
	s.mergingUntil = 0
	if hasLeases {
		s.mergingUntil = now.Add(mergePause)
	}
}

// expectsLeases reports whether a merge is under way that may bring a lease which the state lacks.
func (s *splits) expectsLeases(now Instant) bool { return s != nil && now < s.mergingUntil }
