package limiter

import (
	"cmp"
	"errors"
	"iter"
	"math/bits"
	"slices"
	"time"
)

// A Piece is successive changes, of which the first has sequence From. Those before sequence First are skipped. Only nodes need it.
type Piece struct {
	Bytes       []byte
	From, First uint64
	Shift       time.Duration // what to add to its instants to make them the sender's, if a third node has made the changes
}

// keyLeases are the leases and tombstones that another holder has of one key.
type keyLeases struct {
	id  Identity
	set *leaseSet
}

var errTooManyLeases = errors.New("there are too many keys with leases")

// keyWork is the work to merge a key or a lease. Each entry of the two histories of a key adds 1, which takes about 50 ns.
const keyWork = 16

// A Merged is the result of one call of Merge. Only nodes need it.
type Merged struct {
	// Before has the changes of the partition that were not taken yet, and Batch those of this call. Each is zero if there are none,
	// or the partition is not recorded. They count as taken: the caller must send them to the copies, in this order.
	Before, Batch Changes
	Work          int  // how much of the budget was used, or more
	Done          bool // this was the last batch
	Replaces      bool // Batch replaces histories with the higher count, and must not be merged elsewhere as new requests
}

// Merge adds to p, which this node holds, the next batch of what another holder has admitted meanwhile. other comes from Decode
// of this table, and remembers how far the merge has come. p needs no permit. The error says that too many keys have leases; then
// this call has changed nothing. The caller calls Merge again until the result is Done, never after
// that, and then releases other. Only nodes call it.
//
// A batch has whole keys: first the reservations of meters, then the other leases, then the histories. So a lease that is
// renewed or settled between two batches finds its reservations. One that can return units brings its histories along.
// A batch ends once its work has reached budget, which must be above 0. 20,000 take about a millisecond. Merge locks p for that time.
//
// Units are added at their instants, so those that both holders know count twice. SetOverlap prevents that.
// After MarkStored alone, Merge takes the sections that p lacks instead.
//
// Leases are merged by their run. Of two live
// leases of a run the one that expires later stays. A tombstone ends the lease with its nonce. It also ends a lease of the same run
// with another nonce that expires earlier: the answer that granted such a lease was lost, and the run acquired another one. But such
// a lease stays if a holder is known to have granted it after the released one, or if it was granted in the partition's present
// epoch and the released one was not.
func (t *Table) Merge(p PartitionID, other *Decoded, budget int, now Instant) (Merged, error) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.sets.room() < len(other.leases) {
		return Merged{}, errTooManyLeases
	}
	now = part.advanceClock(now)
	before, _ := part.recorder.takeInto(nil)
	part.raiseLargest(other.state.largest, now)
	keys, work := part.records.n, 0
	t.prepareMerge(part, other, now)
	for len(other.leases) > 0 && work < budget {
		work += part.mergeNextLeases(other, now)
	}
	part.splits.noteMerging(len(other.leases) > 0, now)
	more, done := part.mergeHits(other, budget-work, now)
	if done && other.overlap != nil {
		part.inheritEntries(other.overlap, now)
	}
	batch, _ := part.recorder.takeInto(nil)
	t.keys.Add(int64(part.records.n) - int64(keys))
	return Merged{before, batch, work + more, done, other.overlap != nil && other.overlap.hasReplaced}, nil
}

// mergeNextLeases merges all leases of the next key. If one of them can return units, it merges the
// key's histories too.
func (p *partition) mergeNextLeases(other *Decoded, now Instant) (work int) {
	key, anyRefundable := other.leases[0].id, false
	for ; len(other.leases) > 0 && other.leases[0].id == key; other.leases = other.leases[1:] {
		set := other.leases[0].set
		anyRefundable = p.mergeLeases(key, set, other.overlap, now) || anyRefundable
		work += keyWork * (1 + set.len())
	}
	if anyRefundable {
		work += p.mergeFamilyNow(other, key, now)
	}
	return work
}

// prepareMerge does what is needed before the first batch.
func (t *Table) prepareMerge(p *partition, other *Decoded, now Instant) {
	switch {
	case other.prepared:
	case other.stored && other.overlap == nil:
		t.prepareStored(p, other, now)
	default:
		t.prepareOverlap(p, other, now)
	}
	other.prepared = true
}

// mergeHits merges the next histories, once no lease is left. done says that none is left either.
func (p *partition) mergeHits(other *Decoded, budget int, now Instant) (work int, done bool) {
	switch {
	case len(other.leases) > 0:
		return 0, false
	case other.overlap == nil:
		return p.mergeStored(other, budget, now)
	}
	return p.mergeOverlap(other.overlap, budget, now)
}

// addPieces applies the pieces to the state of d, one after the other, and adds their leases to d.leases.
// shift is what to add to the sender's instants to make them this node's. The error says that a piece is not
// valid, or that too many keys have leases. d must be released then.
//
// The leases of each piece are collected by themselves, because a state keeps only the latest tombstones of a key.
func (t *Table) addPieces(d *Decoded, pieces []Piece, shift time.Duration, now Instant) error {
	for _, piece := range pieces {
		s := t.newState()
		_, err := s.applyChanges(piece.Bytes, piece.From, piece.First, shift+piece.Shift, now)
		d.leases = s.appendLeases(d.leases)
		s.release()
		if err == nil {
			_, err = d.state.applyChanges(piece.Bytes, piece.From, piece.First, shift+piece.Shift, now)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendLeases appends to dst the set of leases of each key that has one, and returns dst. The sets are shared with s, and
// outlive its release. It is for a state that belongs to no partition, and so takes no lock.
func (s *state) appendLeases(dst []keyLeases) []keyLeases {
	for _, r := range s.scattered(0) {
		if set := s.sets.get(r); set != nil {
			dst = append(dst, keyLeases{r.id, set})
		}
	}
	return dst
}

// metersFirst returns all with the entries of each key next to each other, in their order. The keys that are
// meters with reservations come first.
func metersFirst(all []keyLeases) []keyLeases {
	rank := make(map[Identity]int)
	for i, k := range all {
		if _, ok := rank[k.id]; !ok {
			rank[k.id] = i
		}
		if l := k.set.reservations.ordered().first(); l != nil && l.granted.isOfMeter() && rank[k.id] >= 0 {
			rank[k.id] -= len(all)
		}
	}
	slices.SortStableFunc(all, func(a, b keyLeases) int { return cmp.Compare(rank[a.id], rank[b.id]) })
	return all
}

// scattered yields the records from place from on, with their places, in an order of which each part is spread evenly over all
// hashes. In the order of their slots they would crowd in a table that grows as they come, such as a copy's: see insertInOrder. A
// place is a position in this order, not a slot: pass 0 to begin, or a yielded place to go on with that record. No record may be
// inserted or removed meanwhile.
func (s *state) scattered(from uint32) iter.Seq2[uint32, *record] {
	return func(yield func(uint32, *record) bool) {
		slots := s.records.slots()
		width := bits.Len32(slots)
		for place := from; place < 1<<width; place++ {
			i := bits.Reverse32(place) >> (32 - width)
			if i < slots && s.records.at(i).occupied() && !yield(place, s.records.at(i)) {
				return
			}
		}
	}
}

// addHits adds hits of another holder to the history of a key, and records that for the copies. since is
// when that holder's requests begin, or 0.
func (p *partition) addHits(id Identity, hits *timeline, since, now Instant) {
	if len(hits.entries) == 0 {
		return
	}
	hits.bound(now)
	p.rememberMixed(hits, since, now)
	p.insertHits(id, hits, now)
}

// insertHits adds hits to the history of a key, at their own ticks, and records that for the copies.
func (p *partition) insertHits(id Identity, hits *timeline, now Instant) {
	p.mergeHistory(p.findOrInsert(id), hits, now)
	if p.recorder != nil {
		p.recorder.merged(id, hits, now)
	}
}

// mergeHistory adds the entries of theirs to the history that is in r. Units that both have are counted twice. Entries that have
// expired at now are dropped, and so are old entries that no limit needs. It neither changes theirs nor records anything for the
// copies. It updates r itself, which keeps the longer retention. If s is a
// partition's, that must be locked.
func (s *state) mergeHistory(r *record, theirs *timeline, now Instant) {
	h := s.history(r)
	h.extendRetention(theirs.retention, now)
	var own timeline
	h.copyTo(&own, 0)
	merged := mergeTimelines(&own, theirs)
	merged.dropExpired(now)
	merged.trim(s.unitsToKeep(r))
	h.rebuild(merged)
}

// mergeLeases merges other, the live leases and tombstones that another holder has of the key id, with those of the partition,
// and records what changes for the copies. m may be nil. It may insert a record for the key, which invalidates pointers to
// other records. p.sets must have room for one more set. The result says that a lease can return its units, so the
// caller must add those at once.
func (p *partition) mergeLeases(id Identity, other *leaseSet, m *overlapMerge, now Instant) (anyRefundable bool) {
	set := p.sets.get(p.find(id))
	if set == nil {
		set = new(leaseSet) // empty; there is a real one once something is added
	}
	for _, dead := range other.tombstones.all {
		lease := leaseID{id, dead.run, dead.nonce}
		if m != nil && m.ignoresTombstone(lease, set) {
			continue
		}
		if p.hasOwnSettlement(lease) { // its amount counts, so a repeated release must be compared with that
			continue
		}
		_, refunded := set.leaseNamed(dead.run, dead.nonce) // it may have been prolonged here
		matters := dead.expiry > now || refunded != nil && dead.returned > 0
		if dead.setRead(false); matters && set.acceptsTombstone(&dead, p.epoch) {
			p.findOrInsert(id)
			set = p.sets.get(p.recordMergedEnd(id, dead, m, now))
		}
	}
	for _, of := range other.lists() {
		for live := range of.liveAt(now) {
			l := of.current(live)
			if m != nil && !p.prepareLease(m, id, &l, now) {
				continue
			}
			refundable := m.addsUnitsOf(&p.state, id, &l, now)
			p.mergeLease(id, l, refundable, now)
			anyRefundable = anyRefundable || refundable
		}
	}
	return anyRefundable
}

// prepareLease reports whether l, a live lease of the other state, should be merged. It shouldn't if
// it was settled later, or if the partition has adopted it. If l was granted again after a cancel,
// prepareLease removes the old tombstone. If l replaces a twin, it is no longer pending.
func (p *partition) prepareLease(m *overlapMerge, key Identity, l *Lease, now Instant) bool {
	id := leaseID{key, l.Run, l.Nonce}
	if m.theirs.hasSettledTombstone(id) || m.verdicts.of(l.Run, l.Nonce) == leaseAdopted {
		return false
	}
	if m.retaken[id] {
		delete(m.retaken, id)
		p.forgetEnd(id, now)
	}
	l.Pending = l.Pending && m.verdicts.of(l.Run, l.Nonce) != leaseJoined
	return true
}

// mergeLease merges a live lease of another holder. refundable says that the merge adds its units.
func (p *partition) mergeLease(id Identity, l Lease, refundable bool, now Instant) {
	if l.Taken.Kept = l.Taken.Units > 0 && !refundable; refundable {
		// A refund only finds units that are not older than the lease, and ticks shift when they move.
		l.Acquired -= millis(maxJitter)
	}
	lease := leaseID{id, l.Run, l.Nonce}
	_, own := p.revive(lease, now)
	if _, e := p.splits.entry(lease); own == nil && e.dead != nil {
		return
	}
	if set := p.sets.get(p.find(id)); set != nil {
		dead := set.tombstones.get(l.Run)
		if dead != nil && SameAttempt(dead.nonce, l.Nonce) && p.isGivenBack(leaseID{id, l.Run, dead.nonce}) {
			set.supersedeTombstone(l.Run, l.Nonce) // a twin that was given back doesn't end l
		}
		if !set.acceptsLease(&l) {
			return
		}
	}
	if own == nil && l.hasCost() && !refundable {
		p.forgetOnCopies(id, l.Run, l.Nonce, now)
	}
	p.sets.getOrCreate(p.findOrInsert(id)).replaceRun(l)
	switch {
	case p.recorder == nil:
	case refundable:
		p.recorder.lease(id, &l, now)
	default:
		p.recorder.renewed(id, l, now)
	}
}

// acceptsTombstone reports whether s must take over dead, a tombstone that another holder of the partition has. If so, the caller
// passes dead to state.endLease: s does not change here. present is the epoch of the partition.
//
// If s has a live lease of the run, the result is false only if the run was acquired again after that release: the
// lease has another nonce than dead, and it expires no earlier, or it is of the epoch present and dead is not, or s knows dead
// as that of a former lease.
// If s has no such lease, the result is false only if s has a tombstone of the run that expires no earlier, or if dead would displace
// a tombstone that does.
//
// If dead ends a live lease that expires later, acceptsTombstone sets the expiry of dead to that of the lease.
func (s *leaseSet) acceptsTombstone(dead *tombstone, present Epoch) bool {
	if of, l := s.leaseNamed(dead.run, dead.nonce); l != nil {
		dead.expiry = max(dead.expiry, of.expiry(l))
		return true
	}
	if of, l := s.liveOf(dead.run); l != nil {
		sinceTakeover := present != 0 && epochOf(l.granted.Nonce) == present && epochOf(dead.nonce) != present
		known := s.tombstones.find(dead.run, dead.nonce) != nil
		return of.expiry(l) < dead.expiry && !sinceTakeover && !known // otherwise the run was acquired again after that release
	}
	old := s.tombstones.get(dead.run)
	if old == nil && len(s.tombstones.all) == maxTombstones {
		old = &s.tombstones.all[0]
	}
	return old == nil || old.expiry < dead.expiry
}

// acceptsLease reports whether l, a live lease that another holder of the partition has, must replace what s has of
// the same run. A tombstone in s prevents that if the tombstone has the nonce of l, or if it expires later than l and no holder
// is known to have granted the run another lease after it.
// Otherwise the result is true if s has no live lease of the run, or one with another nonce that expires earlier.
// If the result is true, the caller passes l to replaceRun.
//
// s may have seen l end although the other holder renewed l later, as after a pause. If l was released, or the run has
// had another lease since, the result is false. If l only expired in s, that renewal counts.
//
// If s has the same lease, with the same nonce, the result is true if l expires later, or has the names or the list of meters that an
// adopted lease in s lacks. acceptsLease then completes l, whatever the result: l gets the later of the two
// expiries, and the names from s unless the lease in s is adopted.
func (s *leaseSet) acceptsLease(l *Lease) bool {
	if s.tombstones.find(l.Run, l.Nonce) != nil {
		return false
	}
	if dead := s.tombstones.get(l.Run); dead != nil && dead.expiry > l.Expiry && s.tombstones.get(l.Run.former(dead.nonce)) == nil {
		return false
	}
	of, held := s.liveOf(l.Run)
	if _, old, ok := s.findEnded(l.Run, l.Nonce); ok && (old.final || held != nil && held.granted.Nonce != l.Nonce) {
		return false
	}
	if held == nil {
		return true
	}
	own := of.current(held)
	if own.Nonce != l.Nonce {
		return own.Expiry < l.Expiry
	}
	later := max(own.Expiry, l.Expiry)
	named := own.Adopted && !l.Adopted
	listed := l.details != nil && own.details == nil // own was adopted, and then acquired again
	accepts := named || listed || own.Expiry < l.Expiry
	if listed {
		own.RequestID, own.details = l.RequestID, l.details
	}
	if !own.Adopted {
		*l = own
	}
	l.Expiry = later
	return accepts
}
