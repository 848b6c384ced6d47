package limiter

import (
	"sync"
	"sync/atomic"
)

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
	unixEpoch   atomic.Int64           // see SetWallClock
	dirty       dirtyPartitions
	keys        atomic.Int64
	marks       atomic.Int64 // how many usage marks the partitions have
	displaced   atomic.Uint64
	smallest    atomic.Uint32 // with Displace: the smallest limit that a new key has had
	reports     ExpectedReports
	repeats     *repeatMemory

	hasSecondary atomic.Bool   // a secondary key has asked for room: see secondary.go
	hasItems     atomic.Bool   // an item has
	coverage     atomic.Uint32 // a Coverage
	reserve      roomReserve
	lastShortage [shortageCount]atomic.Int64 // Instant; 0: never

	maxLeaseMemory      atomic.Int64 // at first Config.MaxLeaseMemory
	leaseMemory         atomic.Int64 // bytes: see leasememory.go
	splitRoom           splitRoom
	lastLeaseMemoryFull atomic.Int64 // Instant; 0: never

	sweeping       sync.Mutex // guards both below: where the next sweep begins
	sweepPartition int
	sweepSlot      uint32
}

// Check decides a request that takes cost units (0 to MaxCost), and counts it if it is allowed. If the limits allow the request,
// but its key is new and the table has no room for the key, Config.WhenFull decides. Then nothing is counted, unless the key
// displaces another. It locks the key's partition.
//
// Nothing is decided or counted, and the Exactness is Undecided, if the partition is not permitted at now or its
// changes were not taken within MaxBehind. With a shadow tier the caller passes any other decision to Shade.
func (t *Table) Check(k Key, tier *Tier, cost Cost, now Instant) (d Decision) {
	p := &t.partitions[k.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	d.Permit = p.permit
	if t.mayDecide(p, now) {
		t.checkPlain(p, k.ID, tier, cost, now, &d)
	}
	return d
}

// checkPlain is Check once p is locked and may be decided for.
func (t *Table) checkPlain(p *partition, id Identity, tier *Tier, cost Cost, now Instant, d *Decision) (counted bool) {
	if p.recorder != nil {
		p.recorder.prefetch()
	}
	p.raiseLargest(tier.maxLimit, now)
	r := p.find(id)
	if p.checkFast(r, tier, cost, now, d) || tier.hasCalendar && t.checkCalendarFast(p, r, tier, cost, now, d, nil) {
		return true
	}
	if tier.n == 0 {
		d.Allowed, d.Exactness = true, Exact
		return false
	}
	ev := evaluation{tier: tier, h: p.history(r), now: now}
	return t.checkLocked(p, id, &ev, cost, d)
}

// Explain decides a request and counts it if it is allowed, like Check. It locks the key's partition. It also returns the state
// of each window of the tier after that. If nothing was decided, states is nil and the Exactness of d is Undecided. With a shadow
// tier the caller passes any other d to Shade. While a Doubt halves the limits, the states are those of windows with half the
// limit: then their RetryAfter may differ from that of d.
func (t *Table) Explain(k Key, tier *Tier, cost Cost, now Instant) (d Decision, states []WindowState) {
	p := &t.partitions[k.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	d.Permit = p.permit
	if !t.mayDecide(p, now) {
		return d, nil
	}
	if tier.n == 0 {
		d.Allowed, d.Exactness = true, Exact
		return d, nil
	}
	p.raiseLargest(tier.maxLimit, now)
	ev := evaluation{tier: tier, h: p.history(p.find(k.ID)), now: now}
	t.checkLocked(p, k.ID, &ev, cost, &d)
	return d, ev.windowStates(&p.state, cost, d.Allowed)
}

// checkLocked decides a request on the general path, and counts it if it is allowed. ev has the tier, the history
// of the key id and the instant; nothing else of it is set. d is zero but for its Permit, and receives the
// decision. Pointers to records of p may be void afterwards. Before, the caller locks p, asks mayDecide and calls
// raiseLargest.
func (t *Table) checkLocked(p *partition, id Identity, ev *evaluation, cost Cost, d *Decision) (counted bool) {
	ev.readPeriods(t, &p.state, id)
	ev.applyDoubts(p.doubts)
	ev.measure()
	ev.decide(cost, d)
	if d.Allowed && cost > 0 && (ev.h.record == nil && !t.insertKey(p, ev, id) || !t.insertPeriods(p, ev, id)) {
		t.answerFull(ev, d)
		return false
	}
	p.conclude(id, ev, cost, d, d.Allowed)
	if !d.Allowed {
		p.suggestEarlyRetry(ev, cost, cost, d)
	}
	return d.Allowed && cost > 0
}

// conclude finishes a request of the key id that ev.decide has decided into d. counts says that the whole call passes: then it
// counts a cost above 0, for which ev must have a record. It records all changes for the copies, sets Limit, Remaining and Reset
// of d, and marks a denial that only pending leases cause. It never changes d.Allowed. p must be locked.
func (p *partition) conclude(id Identity, ev *evaluation, cost Cost, d *Decision, counts bool) {
	if counts && cost > 0 {
		d.Exactness = ev.exactness // which insertKey may have changed
		p.admit(id, ev, cost)
	} else {
		p.recordRetention(id, ev)
	}
	ev.report(d)
	if d.RetryAfter > 0 {
		p.sets.get(ev.h.record).markProvisional(ev, cost, d)
		ev.setReset(d, d.RetryAfter)
	}
}

// admit counts cost units, 1 or more, for the key id, and records that for the copies. It does not ask whether they
// fit: evaluation.decide does. ev must have measured, and the records of the key and of its current periods must exist.
func (p *partition) admit(id Identity, ev *evaluation, cost Cost) {
	if ev.h.needsProtection(ev.tier) {
		p.protect(id)
	}
	if ev.tier.hasCalendar {
		p.admitToPeriods(id, ev, uint32(cost))
	}
	switch {
	case ev.tier.periodsOnly:
		ev.measureCalendar()
		return
	case ev.tier.bucket != nil:
		k := p.readBucket(ev.tier.bucket, &ev.h, ev.now)
		p.takeFromBucket(&k, ev.tier, uint32(cost))
		ev.measure()
		return
	case ev.tier.fixedPer > 0:
		p.dropEarlierPeriods(&ev.h, ev.tier, ev.h.usedIn(ev.fixed), ev.now)
	}
	ev.admit(cost, p.slidingUnitsToKeep(ev.h.record), p.periods.with(ev.tier), p.sections)
	if p.recorder != nil {
		p.recorder.hit(id, uint32(cost), ev.tier.quantum, ev.tier.longest, ev.now)
	}
}

// recordRetention tells the copies for how long to keep the history of the key id, if ev has made that
// longer. The caller has counted nothing: a recorded hit says the same.
func (p *partition) recordRetention(id Identity, ev *evaluation) {
	if ev.retentionGrew && p.recorder != nil {
		p.recorder.retention(id, ev.h.retention, ev.now)
	}
}

// insertKey makes a record for the new key id with insertRecord, and sets it in ev. It returns false if
// there is no room.
func (t *Table) insertKey(p *partition, ev *evaluation, id Identity) bool {
	if ev.h.record = t.insertRecord(p, ev, id); ev.h.record == nil {
		return false
	}
	ev.h.retention = uint32(ev.tier.longest)
	return true
}
