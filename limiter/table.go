package limiter

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// WhenFull says how a table treats a new key when it has no room for it.
type WhenFull uint8

const (
	// Closed denies them with ReasonTableFull: no key ever gets more than its limit.
	Closed WhenFull = iota
	// Open allows their requests uncounted, as Degraded. Their runs are denied as with Closed.
	Open
	// Displace lets a new key take the place of one that has no leases and has used at most one unit, or 1 % of the
	// smallest limit that a new key has had. Its first answer is Degraded. The displaced key regains its units. If the
	// table finds no such key nearby, the new one is denied as with Closed.
	Displace
)

// Config sets up a Table.
type Config struct {
	Partitions int // 1 to MaxPartitions
	MaxKeys    int // 1 to [MaxKeys]: how many keys may have a history or leases at a time
	WhenFull   WhenFull
	// LargestLimit is the largest limit of all tiers that will be asked for: histories keep so many units.
	// If a tier with a larger limit is asked for later, longer histories are kept from then on only.
	LargestLimit uint32

	// Shared says that other nodes have the same partitions: this table decides for a partition only while
	// Permit allows it. Otherwise it may always decide.
	Shared bool
	// MaxBehind bounds for how long a recorded change may wait for Take. While the oldest change of a
	// partition is older, nothing is decided for the partition. 0: no bound.
	MaxBehind time.Duration
	// Wake is called when a change is recorded, if it is the first since Dirty was last called. It is called
	// with a partition's lock held, so it must neither block nor call the table. It may be nil.
	Wake func()
	// StepKeys is how many keys of a large state are copied or merged at a time, while requests for the partition
	// wait: about so many with short histories, fewer with long ones. 0: a few hundred, which takes less than a
	// millisecond.
	StepKeys int
	// Tier returns the tier with this Ref, nil if there is none. By it a lease finds the meters of its tier: without it, a renewal does not
	// renew what the lease has reserved of them, and a settlement counts only those that it has reserved. It is called as Wake is.
	Tier func(ref string) *Tier
}

// MaxPartitions is the largest number of partitions.
const MaxPartitions = 1 << 16

// MaxKeys is the largest number of keys of a table.
const MaxKeys = 100_000_000

// A Table holds the histories and leases of all keys. It is safe for concurrent use: each call locks one
// partition at a time, and only CheckAll and AcquireAll several.
//
// A table has no clock. Every method takes the instant at which it decides. A partition never goes back in
// time: if now is before the latest instant that its partition has seen, the latest is taken.
type Table struct {
	partitions  []partition
	recordPages []atomic.Pointer[recordPages] // by partition: where its records are, readable without its lock
	records     *arena[record]
	chunks      *arena[chunk]
	maxKeys     int64
	whenFull    WhenFull
	largest     uint32                 // Config.LargestLimit
	periods     *periods               // in all partitions too
	maxBehind   atomic.Int64           // Config.MaxBehind, or what SetMaxBehind has set instead
	tier        func(ref string) *Tier // Config.Tier
	step        int                    // the budget of a step of work on all keys of a partition
	unfinished  unfinished
	dirty       dirtyPartitions
	keys        atomic.Int64
	lastFull    atomic.Int64 // Instant at which there was last no room for a new key; 0: never
	displaced   atomic.Uint64
	smallest    atomic.Uint32 // with Displace: the smallest limit that a new key has had

	sweeping       sync.Mutex // guards both below: where the next sweep begins
	sweepPartition int
	sweepSlot      uint32
}

// NewTable checks c and returns an empty table, or an error that names the wrong field and its range. With
// c.Shared no partition may be decided for until Permit; otherwise all may, for ever.
func NewTable(c Config) (*Table, error) {
	switch {
	case c.Partitions < 1 || c.Partitions > MaxPartitions:
		return nil, fmt.Errorf("partitions is %d, must be from 1 to %d", c.Partitions, MaxPartitions)
	case c.MaxKeys < 1 || c.MaxKeys > MaxKeys:
		return nil, fmt.Errorf("max keys is %d, must be from 1 to %d", c.MaxKeys, MaxKeys)
	case c.WhenFull > Displace:
		return nil, fmt.Errorf("when full is %d, must be Closed, Open or Displace", c.WhenFull)
	case c.MaxBehind < 0:
		return nil, fmt.Errorf("max behind is %v, must not be negative", c.MaxBehind)
	case c.StepKeys < 0 || c.StepKeys > MaxKeys:
		return nil, fmt.Errorf("step keys is %d, must be from 0 to %d", c.StepKeys, MaxKeys)
	}
	t := &Table{
		partitions: make([]partition, c.Partitions), maxKeys: int64(c.MaxKeys), whenFull: c.WhenFull,
		largest: c.LargestLimit, step: c.StepKeys * usualKey, periods: new(periods), tier: c.Tier,
	}
	if c.StepKeys == 0 {
		t.step = usualStep
	}
	t.smallest.Store(MaxLimit)
	t.SetMaxBehind(c.MaxBehind)
	t.dirty.words, t.dirty.wake = make([]atomic.Uint64, (c.Partitions+63)/64), c.Wake
	t.records, t.chunks = newArena[record](PageRecords), newArena[chunk](pageChunks)
	t.recordPages = make([]atomic.Pointer[recordPages], c.Partitions)
	for i := range t.partitions {
		t.partitions[i].state = t.newState()
		t.partitions[i].records.published = &t.recordPages[i]
		t.partitions[i].records.publish()
		if !c.Shared {
			t.partitions[i].permit = forEver
		}
	}
	return t, nil
}

// Keys returns how many keys the table holds, including those that have expired and that Sweep has not
// removed yet.
func (t *Table) Keys() int { return int(t.keys.Load()) }

// LastFull returns when the table last had no room for a new key. If it always had room, ever is false and at means
// nothing.
func (t *Table) LastFull() (at Instant, ever bool) {
	at = Instant(t.lastFull.Load())
	return at, at != 0
}

// Check decides a request that takes cost units (0 to MaxCost), and counts it if it is allowed. If the limits allow
// the request, but its key is new and the table has no room for the key, Config.WhenFull decides. Then nothing is
// counted, unless the key displaces another.
//
// Nothing is decided or counted, and the Exactness is Undecided, if the partition is not permitted at now or its
// changes were not taken within MaxBehind. With a shadow tier the caller passes any other decision to Shade.
func (t *Table) Check(k Key, tier *Tier, cost Cost, now Instant) (d Decision) {
	p := &t.partitions[k.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	d.Permit = p.permit
	if !t.mayDecide(p, now) {
		return d
	}
	if p.recorder != nil {
		p.recorder.prefetch()
	}
	p.noteLimits(tier, now)
	p.finishKey(k.ID)
	r := p.records.find(k.ID)
	switch {
	case !p.checkFast(r, tier, cost, now, &d):
		ev := evaluation{tier: tier, h: p.history(r), now: now}
		t.checkLocked(p, k.ID, &ev, cost, &d)
	case p.recorder != nil:
		p.recorder.hit(k.ID, uint32(cost), tier.quantum, tier.longest, now)
	}
	return d
}

// Explain decides a request and counts it if it is allowed, like Check. It also returns the state of each window of
// the tier after that. If nothing was decided, states is nil and the Exactness of d is Undecided. With a shadow
// tier the caller passes any other d to Shade. While a Doubt halves the limits, the states are those of windows
// with half the limit: then their RetryAfter may differ from that of d.
func (t *Table) Explain(k Key, tier *Tier, cost Cost, now Instant) (d Decision, states []WindowState) {
	p := &t.partitions[k.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	d.Permit = p.permit
	if !t.mayDecide(p, now) {
		return d, nil
	}
	p.noteLimits(tier, now)
	ev := evaluation{tier: tier, h: p.history(p.find(k.ID)), now: now}
	t.checkLocked(p, k.ID, &ev, cost, &d)
	return d, ev.windowStates(cost, d.Allowed)
}

// checkFast decides and counts a request if the fast path can: it handles most of those that are allowed, by a tier
// with a single window. r is what state.find returns for the request's key; it may be nil. Before, the caller asks
// mayDecide and calls noteLimits. If checkFast returns false, neither the partition nor d has changed, and the
// caller must take the general path: the request may still be allowed. If it returns true, the request was allowed
// and counted, and the caller must record the hit. The lock must be held.
func (p *partition) checkFast(r *record, tier *Tier, cost Cost, now Instant, d *Decision) bool {
	if r == nil || !tier.isSimple() {
		return false
	}
	exactness, half := p.exactness(tier, now)
	if half {
		return false
	}
	w := &tier.windows[0]
	r.prefetchTree(w.per, now, &p.chunks)
	if !r.checkFast(w, cost, now, &p.chunks, d) {
		return false
	}
	d.Exactness = exactness
	return true
}

// noteLimits makes the partition keep enough history for tier, which a request names: as many units as the
// largest limit of any tier that was ever named. The caller decides the request afterwards. The lock must be
// held.
func (p *partition) noteLimits(tier *Tier, now Instant) {
	if tier.maxLimit > p.largest {
		p.largest = tier.maxLimit
		if p.recorder != nil {
			p.recorder.largest(p.largest, now)
		}
	}
}

// checkLocked decides a request on the general path, and counts it if it is allowed. ev has the tier, the history
// of the key id and the instant; nothing else of it is set. d is zero but for its Permit, and receives the
// decision. Pointers to records of p may be void afterwards. The lock of p must be held. Before, the caller asks
// mayDecide and calls noteLimits.
func (t *Table) checkLocked(p *partition, id Identity, ev *evaluation, cost Cost, d *Decision) {
	ev.applyDoubts(p.doubts)
	ev.measure()
	ev.decide(cost, d)
	if d.Allowed && cost > 0 && ev.h.record == nil && !t.insertKey(p, ev, id) {
		t.answerFull(ev, d)
		return
	}
	p.conclude(id, ev, cost, d, d.Allowed)
}

// conclude counts a request that was decided, if counts is set and the cost is not 0, and completes d. The key id must have
// a record then. The lock must be held.
func (p *partition) conclude(id Identity, ev *evaluation, cost Cost, d *Decision, counts bool) {
	if counts && cost > 0 {
		d.Exactness = ev.exactness // which insertKey may have changed
		p.admit(id, ev, cost)
	} else {
		p.recordRetention(id, ev)
	}
	ev.report(d)
	if d.RetryAfter > 0 {
		if d.RetryAfter > PendingWait {
			p.sets.get(ev.h.record).shortenWait(ev, cost, d)
		}
		d.Reset = d.RetryAfter
	}
}

// admit counts cost units, 1 or more, for the key id, and records that for the copies. It does not ask whether they
// fit: evaluation.decide does. ev must have measured the history, which has a record. The lock must be held.
func (p *partition) admit(id Identity, ev *evaluation, cost Cost) {
	ev.admit(cost, p.sets.get(ev.h.record).unitsToKeep(p.largest), p.periods.with(ev.tier))
	if p.recorder != nil {
		p.recorder.hit(id, uint32(cost), ev.tier.quantum, ev.tier.longest, ev.now)
	}
}

// recordRetention tells the copies for how long to keep the history of the key id, if ev has made that
// longer. The caller has counted nothing: a recorded hit says the same. The lock must be held.
func (p *partition) recordRetention(id Identity, ev *evaluation) {
	if ev.retentionGrew && p.recorder != nil {
		p.recorder.retention(id, ev.h.retention, ev.now)
	}
}

// insertKey makes a record for the new key id, sets it in ev, and counts it in Table.keys; pointers to other
// records of p are then void. If the table holds Config.MaxKeys keys or gets no more memory, LastFull then returns the
// present instant, and the new key must displace another: ev is Degraded then. If it cannot, insertKey returns false and
// makes no record. The lock of p must be held.
func (t *Table) insertKey(p *partition, ev *evaluation, id Identity) bool {
	if t.whenFull == Displace {
		t.noteSmallest(ev.tier)
	}
	if t.keys.Add(1) > t.maxKeys || !t.records.hasRoom() || !t.chunks.hasRoom() {
		t.keys.Add(-1)
		t.lastFull.Store(int64(ev.now))
		if !t.displace(p, ev, id) {
			return false
		}
	}
	ev.h.record = p.records.insert(id)
	ev.h.retention = uint32(ev.tier.longest)
	return true
}

// answerFull sets d to the answer for a new key for which there is no room. As the table's WhenFull says,
// that is a denial, or an approval that is not counted; its Exactness is Degraded. The Permit of d stays.
func (t *Table) answerFull(ev *evaluation, d *Decision) {
	*d = Decision{Exactness: Degraded, Permit: d.Permit}
	ev.report(d)
	if t.whenFull == Open {
		d.Allowed = true
		return
	}
	d.Reason = ReasonTableFull
	d.Remaining = 0
}

// Sweep frees the memory of keys that need none any more: all their hits have left every window, and all their leases
// have expired; a lease that was released counts until it would have expired. One call looks at no more than the
// given places for a key (up to half of them are free), and at no more than maxSweptSlots places times the number of
// partitions. The next call goes on where this one ended. Sweep returns how many keys it removed.
//
// The table never sweeps by itself: its owner calls Sweep regularly. Only memory depends on it, and with it the room
// for new keys: a decision is the same whether a key was swept or not. It locks one partition at a time, for no more
// than maxSweptSlots places. It also calls Continue.
func (t *Table) Sweep(now Instant, places int) (removed int) {
	t.sweeping.Lock()
	defer t.sweeping.Unlock()
	t.records.allowRetry()
	t.chunks.allowRetry()
	t.Continue()
	for range len(t.partitions) {
		next, looked, gone, finished := t.partitions[t.sweepPartition].sweep(now, t.sweepSlot, min(places, maxSweptSlots))
		t.keys.Add(int64(-gone))
		removed += gone
		places -= max(1, looked) // looking at an empty partition takes about as long
		t.sweepSlot = next
		if finished {
			t.sweepPartition = (t.sweepPartition + 1) % len(t.partitions)
		}
		if places <= 0 {
			break
		}
	}
	return removed
}

// maxSweptSlots bounds how many places for a key a sweep looks at under one lock.
const maxSweptSlots = 256
