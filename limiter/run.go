package limiter

import (
	"errors"
	"time"
)

// Here and in settle.go and meterlease.go, exported methods of Table lock the key's partition, and all other methods need it locked.

// ErrConflict is returned for a run that has a live lease with another tier or task_id.
var ErrConflict = errors.New("the run is held with another tier, other limits or another task_id")

// ErrGone is returned for a lease that was released or has expired.
var ErrGone = errors.New("the lease was released or has expired")

// An Acquisition asks for a slot for one run.
type Acquisition struct {
	Key       Key
	Tier      *Tier
	Run       RunHash // of RunID
	RunID     string
	TaskID    string        // may be empty
	RequestID string        // kept for operators
	TTL       time.Duration // MinTTL to MaxTTL
	Nonce     uint64        // random, and the same in each retry; the nonce of the lease is made of it, see SameAttempt
	// Cost is how many units to take of the tier's windows in the same step. 0: the windows must let a unit pass,
	// but nothing is taken. nil: the windows do not matter. SettleMeters corrects it when the run ends.
	Cost *Cost
	// NoSlot asks for a reservation: a lease that takes units and no slot, also if the tier allows no runs. Cost must be
	// set; if it is 0 there is no lease, and Granted says whether a unit would pass. It is not the same as a run of the same
	// RunID. LeaseRef.NoSlot must then be set too.
	NoSlot bool
	// Peek has AcquireAll decide all its acquisitions and take nothing. Acquire ignores it.
	Peek bool
	// Pending says that the caller also asks other tables for other keys, and gives this lease back within moments if one
	// of these denies: by Cancel, with this Nonce. Of a lease that another acquisition has got again since,
	// Cancel takes nothing. Like any retry, one of the whole call gets the lease again, or a new one if it was given
	// back.
	Pending bool
	// Last says of a pending lease that all other tables have allowed the call already. It is given back
	// only after a failure, so it shortens no waits.
	Last bool
	// AnyTier lets the run join a lease of another tier. Set it if the caller didn't choose the tier,
	// so that a change of plan doesn't make its retries fail.
	AnyTier bool
	// Uncounted says that the shadow tier of another key would have denied the call. If Tier is a shadow
	// too, the run is decided and granted as usual, but counts nothing.
	Uncounted bool
	// Meters are reserved in the same step, and get their answers; nil: there are none. With meters there is a lease and a Decision whatever
	// Cost is, and a Cost of nil is the same as 0.
	Meters *Meters
	// Estimates names the amounts that are estimates, which the settlement is likely to lower: meters, and
	// "requests" for Cost. With nil, all meters are estimates. So is the Cost of a reservation, unless it
	// is a single unit next to meters.
	Estimates *[]string
	// Explain asks for Windows and for the Windows of each meter, whatever the verdict. It needs a Cost or Meters.
	Explain bool
	// Windows gets the states of the tier's windows with Explain, and if these or a meter deny an acquisition with
	// Meters. It may be nil.
	Windows *[]WindowState
	// Sponsor is as in KeyCheck.
	Sponsor Sponsor
}

// run returns the hash by which the lease is kept.
func (a *Acquisition) run() RunHash { return leaseHash(a.Run, a.NoSlot) }

// takesNothing reports whether a may be granted without a lease.
func (a *Acquisition) takesNothing() bool {
	return a.NoSlot && a.Cost != nil && *a.Cost == 0 && len(a.Meters.list()) == 0
}

// A Grant is the answer to an Acquisition.
type Grant struct {
	Granted   bool
	Reason    Reason // why the run was denied; with a shadow tier, why it would have been
	Exactness Exactness
	Permit    Instant       // see Decision.Permit
	InUse     uint32        // slots that the key has taken, including that of this run if it was granted
	Limit     uint32        // how many the tier allows
	Nonce     uint64        // of the lease
	ExpiresIn time.Duration // how long the lease lives without a renewal
	// FreesIn is how long until the next lease expires, if all slots are taken: a slot may be free earlier, as a run
	// may end at any time. 0: there is none to wait for.
	FreesIn time.Duration
	// Decision is what the windows say, if Acquisition.Cost is not nil. If the run was denied for lack of a slot it is
	// a denial too, and nothing was counted.
	Decision Decision
}

// Acquire takes a slot for a run and, if a.Cost is not nil, units of the tier's windows: both or neither. If the run is denied,
// Granted is false and Reason says why; this is no error. Acquire locks the key's partition. With a shadow tier a run is granted
// although a limit is against it, but then it counts nothing: see shadow.go. Acquire itself passes the Decision of a granted run to Shade.
//
// A run that has a live lease gets the same lease again and takes nothing more. The lease does not live longer then,
// whatever a.TTL is. SameAttempt tells, from a.Nonce and Grant.Nonce, whether that was a retry.
//
// The error is ErrConflict if the live lease has another tier or task_id, ErrGone for a retry whose lease was
// released meanwhile, and ErrUndecided if the partition may not be decided for at now. With an error nothing was taken, and of
// the Grant only the Permit counts: the instant before which the caller must send its reply. It keeps no reference to a.
func (t *Table) Acquire(a *Acquisition, now Instant) (Grant, error) {
	p := &t.partitions[a.Key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	if !t.mayDecide(p, now) {
		return Grant{Permit: p.permit}, ErrUndecided
	}
	runs := [1]acquiredKey{{Acquisition: *a, mayRetake: a.Pending}}
	runs[0].Peek = false
	t.acquireAllLocked(runs[:], now)
	g := runs[0].answer
	g.Permit, g.Decision.Permit = p.permit, p.permit
	return g.Grant, g.Err
}

// tableFull returns the answer to an acquisition for whose key or lease there is no room. inUse is how many slots the key has taken.
func (a *Acquisition) tableFull(inUse uint32) Grant {
	return Grant{Reason: ReasonTableFull, Exactness: Degraded, InUse: inUse, Limit: a.Tier.Concurrent(), Decision: Decision{
		Reason: ReasonTableFull, Exactness: Degraded, Limit: a.Tier.ShownLimit(),
	}}
}

// decideLocked decides an acquisition, and takes nothing. ev is as tally.begin leaves it, the meters of a have been decided, and
// p must be locked. If the run has a live lease already, or needs none, g is the answer and is Granted: the caller calls rejoin.
// If free is true, a new lease may be granted: the caller calls grant. If neither holds, g.Reason says why. With a shadow tier
// free and a Reason may both be set. The error is ErrConflict if the run has a live lease with another tier or task_id, and
// ErrGone for a retry whose lease was released meanwhile. Set mayRetake for a call over several keys (AcquireAll, or a.Pending):
// then a retry whose lease was settled, and so perhaps given back, may have a new one.
func (p *partition) decideLocked(a *Acquisition, ev *evaluation, mayRetake bool) (g Grant, free bool, err error) {
	g = Grant{Exactness: ev.exactness, Limit: a.Tier.Concurrent()}
	run, set := a.run(), p.sets.get(ev.h.record)
	if set != nil {
		set.expireRun(run, ev.now, p.lostLeases())
		g.InUse = set.inUse(ev.now)
		if of, l := set.liveOf(run); l != nil {
			err := a.again(ev, of.current(l), &g)
			return g, false, err
		}
		if dead := set.tombstones.get(run); dead != nil && SameAttempt(dead.nonce, a.Nonce) && !(mayRetake && dead.settled()) {
			return Grant{}, false, ErrGone
		}
	}
	a.findRoom(set, ev.now, &g)
	if g.Decision = ev.decideAcquisition(a.Cost, g.Reason != ReasonNone); g.Decision.RetryAfter > 0 {
		set.markProvisional(ev, *a.Cost, &g.Decision)
	}
	if a.Cost != nil {
		p.suggestEarlyRetry(ev, *a.Cost, *a.Cost, &g.Decision)
	}
	a.Meters.list().join(&g.Decision)
	switch {
	case !a.NoSlot && g.Limit == 0 && a.Cost != nil: // no wait helps, so none must be reported
		g.Decision.Allowed, g.Decision.Reason = false, ReasonConcurrencyLimited
		g.Decision.RetryAfter, g.Decision.FullRetryAfter, g.Decision.EarlyRetryAfter = 0, 0, 0
		ev.report(&g.Decision)
	case g.Decision.Reason != ReasonNone:
		g.Reason = g.Decision.Reason
	}
	free = g.Reason == ReasonNone || a.Tier.Shadow()
	if free && a.takesNothing() {
		g.Granted = true
		a.Tier.Shade(&g.Decision)
		return g, false, nil
	}
	return g, free, nil
}

// grant adds the lease of a, counts its units, records both for the copies, and completes g but for its permits. If a limit of a
// shadow tier is against a, it counts no units; it calls Shade itself. It reserves no meters: the caller does, before. Call it
// after decideLocked has returned free, with the same ev and g, and with p locked. The key must have a record, ev.h.record must
// be its present one, and p.sets must have room.
func (t *Table) grant(p *partition, a *Acquisition, ev *evaluation, meters []meterTally, g *Grant) {
	if g.Exactness = ev.exactness; a.Cost != nil { // which insertKey may have changed
		g.Decision.Exactness = ev.exactness
	}
	counts := a.counts(g.Reason)
	l := Lease{
		Run: a.run(), RunID: a.RunID, TaskID: a.TaskID, Tier: a.Tier.leaseTier(),
		RequestID: a.RequestID, details: ev.leaseDetails(meters, counts), uncounted: !counts, wouldDeny: g.Reason,
		Nonce: p.epoch.stamp(a.Nonce), Expiry: ev.now.Add(a.TTL), NoSlot: a.NoSlot, Pending: a.Pending,
	}
	units := Cost(0)
	if a.Cost != nil && counts {
		units = *a.Cost
	}
	set := p.sets.getOrCreate(ev.h.record)
	ev.take(&l, set, units)
	l.amount = a.costKind(units)
	p.addLease(a.Key.ID, set, l, ev.now) // before its units are counted, see settle.go
	if a.Pending && !a.Last {
		set.notePending(l.Run, ev.now)
	}
	if units > 0 {
		p.admit(a.Key.ID, ev, units)
		ev.report(&g.Decision)
	} else {
		p.recordRetention(a.Key.ID, ev)
	}
	g.Granted, g.Nonce, g.ExpiresIn, g.InUse = true, l.Nonce, a.TTL, set.inUse(ev.now)
	if a.Cost != nil {
		a.Tier.Shade(&g.Decision)
	}
}

// findRoom sets Reason and FreesIn of g if the key has no slot left or, for a reservation, as many of those as a key may have. It
// takes nothing. set is the key's, and may be nil; g.InUse and g.Limit must be set. The partition must be locked.
func (a *Acquisition) findRoom(set *leaseSet, now Instant, g *Grant) {
	held, limit := g.InUse, g.Limit
	if a.NoSlot {
		held, limit = 0, MaxConcurrent
		if set != nil {
			held = set.reservations.countLive(now)
		}
	}
	if held < limit || a.Tier.Shadow() && !a.NoSlot && held-set.uncountedSlots(now) < limit {
		return
	}
	g.Reason = ReasonConcurrencyLimited
	if set != nil {
		if g.FreesIn = set.live.freesIn(now); a.NoSlot {
			g.FreesIn = set.reservations.freesIn(now)
		}
		if _, slots := set.undecided(now); !a.NoSlot && g.FreesIn > PendingWait && held-slots < limit {
			g.FreesIn = PendingWait
		}
	}
}

// again sets g to the answer for a run that has a live lease already: held, as leases.current returns it. The run keeps that
// lease, which is not renewed, and takes neither a further slot nor units. The caller sets InUse, Limit and Exactness of g
// before. If a has another tier or task_id than the lease, again clears g and returns ErrConflict. An adopted lease matches any
// task_id; the caller names it with rejoin. ev is as tally.begin leaves it. The partition must be locked.
func (a *Acquisition) again(ev *evaluation, held Lease, g *Grant) error {
	sameTier := a.AnyTier || held.Tier == a.Tier.Name() || held.tierName() == a.Tier.Name()
	if !sameTier || held.TaskID != a.TaskID && !held.Adopted {
		*g = Grant{}
		return ErrConflict
	}
	g.Granted, g.Nonce, g.ExpiresIn = true, held.Nonce, held.Expiry.Sub(ev.now)
	if a.Tier.Shadow() && SameAttempt(held.Nonce, a.Nonce) { // the caller may have lost the first answer
		g.Reason = held.wouldDeny
	}
	g.Decision = ev.decideAcquisition(a.Cost, false)
	if a.Cost != nil {
		g.Decision.Allowed, g.Decision.Reason, g.Decision.RetryAfter = true, ReasonNone, 0
		ev.report(&g.Decision)
		a.Tier.Shade(&g.Decision)
	}
	return nil
}

// rejoin gives the live lease of a's run the RunID, TaskID and RequestID of a, if it is an adopted one that has none yet. If
// the lease is pending it is so no longer, as a counts on it now. It records the change for the copies. p must be locked, and the
// run must have a live lease, unless a.takesNothing: then rejoin does nothing.
func (p *partition) rejoin(a *Acquisition, now Instant) {
	if a.takesNothing() {
		return
	}
	set := p.sets.get(p.records.find(a.Key.ID))
	of, l := set.liveOf(a.run())
	held := of.current(l)
	if !held.Adopted && !held.Pending {
		return
	}
	if held.Adopted {
		held.RunID, held.TaskID, held.RequestID, held.Adopted = a.RunID, a.TaskID, a.RequestID, false
		held.Tier = a.Tier.leaseTier() // which, unlike a renewal's tier, has the key's own meters
	}
	p.finalize(a.Key.ID, set, held, now)
}

// finalize replaces a live lease of the key id with held, which is then no longer pending, and records
// that for the copies.
func (p *partition) finalize(id Identity, set *leaseSet, held Lease, now Instant) {
	list, l := set.liveOf(held.Run)
	held.Pending = false
	list.replaceGranted(l, held)
	set.tidy()
	if p.recorder != nil {
		p.recorder.renewed(id, held, now)
	}
}

// addLease adds a lease to set, which is the set of the key id, and records it for the copies. The run must have no
// live lease in set, not even one that has expired: call expireRun before.
func (p *partition) addLease(id Identity, set *leaseSet, l Lease, now Instant) {
	set.add(l)
	if p.recorder != nil {
		p.recorder.lease(id, &l, now)
	}
}

// Renew lets a live lease expire no earlier than ttl (MinTTL to MaxTTL) from now. It renews the lease's reservations of meters
// too, and locks the key's partition. It returns how long the lease has: more than ttl if the lease had more before. The error is
// ErrGone if the lease has ended, or ErrUndecided if the partition may not be decided for at now: then the caller asks again, or
// another node.
//
// After a crash the partition may have lost a lease that a run still holds. So for MaxTTL after a
// Doubt, and during a split, Renew adopts a lease of an earlier epoch that the partition does not
// know: the run gets a new lease with the tier adopt, even beyond that tier's limit. The caller finds
// that tier by ref.Tier. If adopt is nil, no lease is adopted. A lease that was released is adopted
// too if it would have expired before the crash: to remember each release for MaxTTL longer would take
// more memory than the live leases of short runs do, and what comes back is one slot for one ttl.
//
// A run of a shadow tier may have been granted without a lease, for lack of room. Its renewal succeeds too.
func (t *Table) Renew(ref LeaseRef, ttl time.Duration, adopt *Tier, now Instant) (time.Duration, error) {
	p := &t.partitions[ref.Key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	if !t.mayDecide(p, now) {
		return 0, ErrUndecided
	}
	set, of, l := p.findLease(ref, now)
	if l == nil {
		if t.renewUnstored(set, ref, ttl, adopt, now) {
			return ttl, nil
		}
		return t.adopt(p, set, ref, ttl, adopt, now)
	}
	t.renewMeters(p, ref.Key, &l.granted, now.Add(ttl), now)
	return p.extend(ref.Key.ID, of, l, now.Add(ttl), now).Sub(now), nil
}

// extend lets l, a lease of the key id in the list of, expire no earlier than at expiry, and records that for the copies. It returns when
// l expires.
func (p *partition) extend(id Identity, of *leases, l *lease, expiry, now Instant) Instant {
	l, changed := of.extend(l, expiry)
	if changed && p.recorder != nil {
		p.recorder.renewed(id, of.current(l), now)
	}
	return of.expiry(l)
}

// adopt makes a lease for ref, which p does not know, if the lease of ref may have been lost. It returns ttl, which is how long
// the new lease lives, or ErrGone. tier is the tier of the new lease; with a nil tier the result is ErrGone. findLease must have
// found no lease for ref; set is the one that it has returned, and may be nil. adopt makes and counts a missing record itself,
// even in a full table. Pointers to records of p may be void afterwards. p must be locked. The copies learn of the new lease.
func (t *Table) adopt(p *partition, set *leaseSet, ref LeaseRef, ttl time.Duration, tier *Tier, now Instant) (time.Duration, error) {
	if tier == nil || !p.mayLack(ref, now) || p.sets.isFull() || set.provesEnded(ref) || p.hasLapsed(ref) {
		return 0, ErrGone
	}
	r := t.recordOf(p, ref.Key.ID)
	p.raiseLargest(tier.maxLimit, now)
	set = p.sets.getOrCreate(r)
	l := Lease{Run: ref.run(), Tier: tier.leaseTier(), Nonce: ref.Nonce, Acquired: now, Expiry: now.Add(ttl), Adopted: true, NoSlot: ref.NoSlot}
	l.Taken = set.taken(tier, 0, r.retention) // what it took was lost with it
	p.addLease(ref.Key.ID, set, l, now)
	return ttl, nil
}

// provesEnded reports whether s shows that the lease ref has ended: its run has another live lease, or s has a tombstone or a
// note in s.ended for it. Call it only after findLease has found no lease for ref: any lease of the run gives true, even ref
// itself or an expired one. s may be nil: then the result is false. The partition must be locked.
func (s *leaseSet) provesEnded(ref LeaseRef) bool {
	if s == nil {
		return false
	}
	run := ref.run()
	_, l := s.liveOf(run)
	_, _, ended := s.findEnded(run, ref.Nonce)
	return l != nil || ended || s.tombstones.find(run, ref.Nonce) != nil
}

// releaseUnknown handles the release of a lease that is not live in p, but may have been lost in a crash or
// be on another side of a split. If there is room, it keeps a tombstone for MaxTTL, so that neither a late renewal nor
// another holder's state brings the lease back. If set.ended says that the lease has expired, its end becomes
// final instead. That has the same effect, but the copies do not learn of it.
//
// set is what findLease has returned, and may be nil. The result says that a new tombstone was stored, which
// invalidates record pointers.
func (t *Table) releaseUnknown(p *partition, set *leaseSet, ref LeaseRef, now Instant) (isNew bool) {
	if !p.mayLack(ref, now) || p.sets.isFull() {
		return false
	}
	dead := tombstone{run: ref.run(), nonce: ref.Nonce, expiry: now.Add(MaxTTL)}
	if set != nil {
		if hash, note, ok := set.findEnded(dead.run, dead.nonce); ok {
			note.final = true
			set.ended[hash] = note
			return false
		}
		if set.tombstones.find(dead.run, dead.nonce) != nil {
			return false
		}
		if _, next := set.liveOf(dead.run); next != nil {
			dead.run = dead.run.former(dead.nonce)
		}
	}
	if p.find(ref.Key.ID) == nil && t.isFull() {
		return false
	}
	t.recordOf(p, ref.Key.ID)
	p.recordEnd(ref.Key.ID, dead, now)
	return true
}

// recordOf returns the record of a key. If there is none it makes one and counts it in Table.keys, even in a full
// table, as it is for leases that exist; pointers to other records are then void. p must be locked.
func (t *Table) recordOf(p *partition, id Identity) *record {
	r := p.find(id)
	if r == nil {
		r = p.records.insert(id)
		t.keys.Add(1)
	}
	return r
}

// Prolong lets all leases and tombstones of p expire later by d, or by MaxPer if d is longer. A d that is not positive changes
// nothing. It locks p, and records the change for the copies. Only nodes call it.
//
// Prolong is for a time in which nobody could renew a lease: a lease that expired meanwhile is live again. d must
// not be longer than the time since a node last decided for p, as leases that expired before that may be forgotten.
//
// Prolong needs no permit. Call it before Permit: the first request that is decided may forget the expired leases.
func (t *Table) Prolong(p PartitionID, d time.Duration, now Instant) {
	if d <= 0 {
		return
	}
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	by := Instant(min(d, MaxPer))
	part.extendLeases(by)
	if part.recorder != nil {
		part.recorder.extended(by, part.advanceClock(now))
	}
}

// findLease returns the set of the key's leases, and the live lease that ref names with the list that it is in. Each is nil if
// there is none. It calls expireRun for the run of ref, so whatever the set then has of that run is live. The set may be empty
// afterwards: the caller leaves it to Sweep. p must be locked.
func (p *partition) findLease(ref LeaseRef, now Instant) (*leaseSet, *leases, *lease) {
	set := p.sets.get(p.find(ref.Key.ID))
	if set == nil {
		return nil, nil, nil
	}
	set.expireRun(ref.run(), now, p.lostLeases())
	if of, l := set.liveOf(ref.run()); l != nil && l.granted.isNamedBy(ref.Nonce) {
		return set, of, l
	}
	return set, nil, nil
}
