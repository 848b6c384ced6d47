package limiter

import "time"

// Bounds of a lease.
const (
	MinTTL = time.Second      // the shortest time for which a lease is granted or renewed
	MaxTTL = 10 * time.Minute // the longest
	// MaxRunIDLen is the length of the longest run_id and task_id, in bytes.
	MaxRunIDLen = 256
)

// A Lease is the right of one run to one slot until it expires.
type Lease struct {
	Run       RunHash
	RunID     string
	TaskID    string
	RequestID string // of the call that acquired it. Inside a table, the list of its meters follows: see meterlist.go
	Tier      string // the tier's name
	Nonce     uint64 // tells this lease from an earlier one of the same run
	Acquired  Instant
	Expiry    Instant // the lease is live before this instant
	Taken     Taken
	// Adopted says that the lease was lost and made again from a renewal, see Table.Renew. RunID, TaskID and RequestID
	// are empty until the run is acquired again.
	Adopted bool
	NoSlot  bool // see Acquisition.NoSlot
	Pending bool // see Acquisition.Pending

	// Only a tombstone has these: whether the release said what the run really cost, and how many units it returned.
	settled  bool
	returned uint32
}

// Taken says what a run took of its tier's windows when it was acquired, so that Table.Settle can correct that.
type Taken struct {
	Units uint32 // 0: the acquisition had no cost
	// Period is for how many milliseconds the key's history was kept then: as long as the longest window of the tier, or
	// longer. 0: the lease cannot be settled.
	Period uint32
	Tick   uint32 // ms: the length of the tier's ticks
	// Kept says that the units stay counted although the run cost less: the history may lack them, or have them twice.
	Kept bool
}

// isNamedBy reports whether a reference with this nonce means the lease: it has the lease's nonce or, while the lease is
// pending, that of its acquisition. Who gives a pending lease back may not have received an answer.
func (l *Lease) isNamedBy(nonce uint64) bool {
	return l.Nonce == nonce || l.Pending && SameAttempt(l.Nonce, nonce)
}

// isListed reports whether operators see the lease. They do not if it only stands for a check of several keys, whose units nobody settles,
// or for what another lease has taken of a meter.
func (l *Lease) isListed() bool { return l.RunID != "" || !l.Pending && l.Tier != "" }

// isOfMeter reports whether l is the reservation that another lease has in a meter.
func (l *Lease) isOfMeter() bool { return l.NoSlot && l.Tier == "" }

// listed returns the lease as operators see it.
func (l Lease) listed() Lease {
	l.Tier = l.tierName()
	l.RequestID, _ = l.splitRequestID()
	return l
}

// returnable returns how many units of the lease Table.Settle may return.
func (l *Lease) returnable() uint32 {
	if l.Taken.Kept {
		return 0
	}
	return l.Taken.Units
}

// A leaseSet holds the leases of one key. There is no counter of slots in use beside it, which could drift:
// the live leases are counted. The lock of the key's partition guards it, and all that it has.
type leaseSet struct {
	live         leases // those with a slot; some may have expired and not be forgotten yet
	reservations leases // those without a slot, in the same way. No hash is in both: see leasehash.go
	// tombstones stand for leases that were released, or replaced by another one of their run, until they would have expired:
	// so a late renewal or another node's state does not bring them back. They have only run, nonce, expiry, settled and
	// returned. That of a run's latest lease is kept by the run, and those of earlier ones by RunHash.former.
	tombstones leases
	// ended has, after a crash, leases of earlier epochs that this partition saw end, by the same hashes. It would
	// take others of these epochs for lost, and adopt them. A former holder may have renewed them before it learned that
	// it was replaced: see acceptsLease.
	// They have only run, nonce and expiry.
	ended leases
	// resetAt is not before any acquisition whose units were forgotten when the key's history was reset.
	resetAt Instant
	pending []RunHash // of the latest pending leases, the oldest first: see pending.go
}

// expiring returns the lists whose entries expire one by one: all but s.ended.
func (s *leaseSet) expiring() [3]*leases {
	return [...]*leases{&s.live, &s.reservations, &s.tombstones}
}

// expireBatch bounds how many leases and tombstones one call forgets, as many may expire at the same instant. Later
// calls forget the rest, which counts for nothing meanwhile.
const expireBatch = 32

// expire forgets up to expireBatch leases and tombstones that have expired at now, and returns how many. If a renewal could take
// a forgotten lease for lost in a crash, expire notes its end in s.ended. lost is what state.lostLeases returns. It records
// nothing for the copies. A set that becomes empty stays with its key: only leaseSets.expire removes it. The partition must be
// locked.
func (s *leaseSet) expire(now Instant, lost lostLeases) (forgotten int) {
	if s.ended.byExpiry.n > 0 && now >= lost.until {
		s.ended = leases{}
	}
	for _, of := range s.expiring() {
		for l := of.byExpiry.first(); l != nil && of.expiry(l) <= now; l = of.byExpiry.first() {
			if forgotten == expireBatch {
				return forgotten
			}
			s.forget(of, l, now, lost)
			forgotten++
		}
	}
	return forgotten
}

// expireRun forgets the lease and the tombstone of the given run if they have expired at now, so that whatever s then has of that
// run is live. It also forgets up to expireBatch others that have expired. lost is what state.lostLeases returns. run is the hash
// that the lease is kept by: the result of leaseHash. s stays with its key, even if it is empty then. The partition must be
// locked.
func (s *leaseSet) expireRun(run RunHash, now Instant, lost lostLeases) {
	s.expire(now, lost)
	for _, of := range s.expiring() {
		if l, ok := of.byRun[run]; ok && of.expiry(l) <= now {
			s.forget(of, l, now, lost)
		}
	}
}

// forget removes l, which has expired at now, from the list of, which is one of s but not &s.ended. If a renewal could
// take l for lost, forget notes the end of l in s.ended. lost is what state.lostLeases returns.
func (s *leaseSet) forget(of *leases, l *lease, now Instant, lost lostLeases) {
	expired := of.current(l)
	of.remove(l)
	if lost.mayInclude(expired.Nonce, now) {
		s.rememberEnded(expired, of == &s.tombstones)
	}
}

// isEmpty reports whether s holds nothing at all, not even what has expired: then leaseSets.expire drops it.
func (s *leaseSet) isEmpty() bool {
	n := s.ended.byExpiry.n
	for _, of := range s.expiring() {
		n += of.byExpiry.n
	}
	return n == 0
}

// listOf returns the list that l belongs to if it is live: &s.live or &s.reservations.
func (s *leaseSet) listOf(l *Lease) *leases {
	if l.NoSlot {
		return &s.reservations
	}
	return &s.live
}

// liveOf returns the list that has the lease or reservation of run, a result of leaseHash, and that lease; both are nil if
// there is none. It ignores tombstones. The lease may have expired, so call expireRun first. s must not be nil.
func (s *leaseSet) liveOf(run RunHash) (*leases, *lease) {
	if l, ok := s.live.byRun[run]; ok {
		return &s.live, l
	}
	if l, ok := s.reservations.byRun[run]; ok {
		return &s.reservations, l
	}
	return nil, nil
}

// add adds a lease. s must have no lease of the run, not even one that has expired: call expireRun before. It records
// nothing for the copies: partition.addLease does both.
func (s *leaseSet) add(l Lease) {
	s.supersede(&s.tombstones, l)
	s.listOf(&l).add(l)
}

// replaceRun adds l, and removes the lease or the tombstone that s has of its run, even if that expires later than l. Of one with
// another nonce it keeps a tombstone. In a merge, ask acceptsLease first. If s has the same lease with units to return, it keeps
// their number and instant: l may only be a renewal, and an instant of another node is less exact each time. replaceRun records
// nothing for the copies. It returns what it has added. The partition must be locked.
func (s *leaseSet) replaceRun(l Lease) *lease {
	of, old := s.liveOf(l.Run)
	if old != nil {
		if old.granted.Nonce == l.Nonce && old.granted.returnable() > 0 {
			l.Acquired, l.Taken = old.granted.Acquired, old.granted.Taken
		}
		s.supersede(of, l)
	}
	s.supersede(&s.tombstones, l)
	return s.listOf(&l).add(l)
}

// extendAll lets all leases and tombstones of s expire later by the given time.
func (s *leaseSet) extendAll(by Instant) {
	for _, of := range s.expiring() {
		of.byExpiry.extendAll(by)
	}
}

// inUse returns how many slots are taken at now. Expired leases do not count, whether they are forgotten yet or
// not.
func (s *leaseSet) inUse(now Instant) uint32 { return s.live.countLive(now) }

// leases are leases that can be found by their run and by their expiry. A run has at most one.
type leases struct {
	byRun    map[RunHash]*lease
	byExpiry expiryList // the same leases
	byAge    *unitTree  // the sum of Lease.meterUnits, by the time of the acquisition
	// returnable is the sum of what Lease.returnable says of each.
	returnable uint64
}

// countLive returns how many of the leases are live at now.
func (s *leases) countLive(now Instant) uint32 { return uint32(s.byExpiry.countLive(now)) }

// freesIn returns how long after now the next live lease expires, in whole milliseconds, rounded up; 0 if none is
// live. It may end earlier by a release.
func (s *leases) freesIn(now Instant) time.Duration {
	next := s.byExpiry.next(now)
	if next == nil {
		return 0
	}
	return roundUp(s.expiry(next).Sub(now))
}

// A lease is an element of leases. What was granted never changes, as Captures refer to it. A renewal changes
// the expiry, which is in the expiryList.
type lease struct {
	granted Lease   // Expiry is that of the grant: use leases.expiry
	key     Instant // see expiring
	final   bool    // only in leaseSet.ended: see rememberEnded. It never changes
	read    bool    // it came with a whole state, and was neither renewed nor released since: see Scope.OnlyNew. It never changes
}

// add adds a lease, which expires at granted.Expiry, and returns it. Its run must have none here. It takes granted.Run as the
// hash to keep it by, and records nothing for the copies.
func (s *leases) add(granted Lease) *lease {
	if s.byRun == nil {
		s.byRun = make(map[RunHash]*lease)
	}
	l := &lease{granted: granted}
	s.byRun[granted.Run] = l
	s.byAge = s.byAge.add(granted.Acquired, int64(granted.meterUnits()))
	s.returnable += uint64(granted.returnable())
	s.byExpiry.add(l, granted.Expiry)
	return l
}

// remove removes l, which must be here. It leaves no tombstone.
func (s *leases) remove(l *lease) {
	delete(s.byRun, l.granted.Run)
	s.byAge = s.byAge.add(l.granted.Acquired, -int64(l.granted.meterUnits()))
	s.returnable -= uint64(l.granted.returnable())
	s.byExpiry.remove(l)
}

// replaceGranted replaces l, which must be here, by a lease of the same run, perhaps with other names, and returns that. The
// expiry stays, whatever granted.Expiry says, and Acquired and Taken must be the same. l is not here afterwards. The caller records the change
// for the copies.
func (s *leases) replaceGranted(l *lease, granted Lease) *lease {
	next := &lease{granted: granted}
	s.byRun[granted.Run] = next
	s.byExpiry.replace(l, next)
	return next
}

// expiry returns when l expires.
func (s *leases) expiry(l *lease) Instant { return s.byExpiry.expiry(l) }

// current returns a copy of what was granted, with the present expiry.
func (s *leases) current(l *lease) Lease {
	c := l.granted
	c.Expiry = s.expiry(l)
	return c
}

// extend lets l, which must be here, expire no earlier than at the given instant. It returns the lease, which may be another one
// than l: l is not here then. changed says that the caller must record it for the copies: if the lease expires later than before,
// or this is its first renewal since it came with a whole state.
func (s *leases) extend(l *lease, expiry Instant) (renewed *lease, changed bool) {
	if l.read {
		l, changed = s.replaceGranted(l, l.granted), true
	}
	if expiry > s.expiry(l) {
		s.byExpiry.remove(l)
		s.byExpiry.add(l, expiry)
		changed = true
	}
	return l, changed
}

// leaseSets are the sets of leases of a partition's keys. A record has the number of its key's set. The partition's lock guards them.
type leaseSets struct {
	sets []*leaseSet // by number; nil: the number is free
	free []uint32    // the free numbers
}

// get returns the set of r's key, or nil if there is none. r may be nil.
func (s *leaseSets) get(r *record) *leaseSet {
	if r == nil || r.leaseSet() == 0 {
		return nil
	}
	return s.sets[r.leaseSet()-1]
}

// isFull reports whether there can be no further set.
func (s *leaseSets) isFull() bool { return s.room() == 0 }

// room returns how many further sets there can be.
func (s *leaseSets) room() int { return len(s.free) + maxLeaseSets - len(s.sets) }

// getOrCreate returns the set of r's key. If there is none it makes an empty one and notes its number in r: isFull must be false
// then. r must not be nil. The partition must be locked.
func (s *leaseSets) getOrCreate(r *record) *leaseSet {
	if set := s.get(r); set != nil {
		return set
	}
	set := new(leaseSet)
	if n := len(s.free); n > 0 {
		r.setLeaseSet(s.free[n-1] + 1)
		s.free = s.free[:n-1]
		s.sets[r.leaseSet()-1] = set
		return set
	}
	s.sets = append(s.sets, set)
	r.setLeaseSet(uint32(len(s.sets)))
	return set
}

// expire forgets up to expireBatch leases and tombstones of r's key that have expired at now, and returns how many. A result
// below expireBatch means that no more have expired. If the key's set is empty then, expire removes the set from r, and pointers
// to the set are void. lost is what state.lostLeases returns. r stays, even if it is empty. The partition must be locked.
func (s *leaseSets) expire(r *record, now Instant, lost lostLeases) (forgotten int) {
	set := s.get(r)
	if set == nil {
		return 0
	}
	forgotten = set.expire(now, lost)
	if !set.isEmpty() {
		return forgotten
	}
	s.sets[r.leaseSet()-1] = nil
	s.free = append(s.free, r.leaseSet()-1)
	r.setLeaseSet(0)
	if len(s.free) == len(s.sets) {
		*s = leaseSets{}
	}
	return forgotten
}
