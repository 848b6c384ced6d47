package limiter

// An Epoch numbers the terms of a partition. A new one begins when a node takes the partition over without
// being certain to know all its leases: after a crash, from a copy or with nothing. A handoff loses nothing,
// so the epoch goes on. 0 means that the epoch is not known.
//
// Every lease carries the epoch in which it was granted, in the upper bits of its nonce and so in its id.
// This tells what a lease is that the partition does not know: one of the present epoch has ended, one of an
// earlier epoch may have been lost.
type Epoch uint32

// MaxEpoch is the largest Epoch.
const MaxEpoch Epoch = 1<<24 - 1

// epochShift is the lowest bit of the epoch in a nonce. The bits below it are random: they tell a lease from
// an earlier one of the same run.
const epochShift = 40

// epochOf returns the epoch in a lease's nonce. Nodes that know no epochs draw the whole nonce at random; one
// of 16 million such leases seems to be of the present epoch.
func epochOf(nonce uint64) Epoch { return Epoch(nonce >> epochShift) }

// stamp returns nonce with its upper bits replaced by the epoch: the nonce of a lease that is granted in it.
// If the epoch is not known it returns nonce.
func (e Epoch) stamp(nonce uint64) uint64 {
	if e == 0 {
		return nonce
	}
	return uint64(e)<<epochShift | nonce&(1<<epochShift-1)
}

// SameAttempt reports whether two nonces, of acquisitions or of leases, come from the same acquisition or its
// retries. It ignores the epoch.
func SameAttempt(a, b uint64) bool { return (a^b)&(1<<epochShift-1) == 0 }

// SetEpoch sets the epoch in which p grants leases from now on; 0: not known. Leases that exist keep theirs. e must
// not be above MaxEpoch. Replace resets the epoch to 0, so call SetEpoch after it. The copies do not learn
// of it. Only nodes call it.
func (t *Table) SetEpoch(p PartitionID, e Epoch) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	part.epoch = e & MaxEpoch
}

// lostLeases says which leases a partition may have lost: those of other epochs than the present, until an
// instant.
type lostLeases struct {
	until Instant // no lease can be lost from then on: all that were live at the crash have expired
	epoch Epoch   // the present epoch, none of whose leases can be lost; 0: not known
	split *state  // the partition's state during a split, which keeps leases that expire; otherwise nil
}

// lostLeases returns which leases the partition may have lost: for MaxTTL after a Doubt, those of other epochs than
// the present one, or any if that is not known. Without a Doubt there are none. The partition must be locked.
func (s *state) lostLeases() lostLeases {
	l := lostLeases{epoch: s.epoch}
	if s.splits.areOpen() {
		l.split = s
	}
	if s.doubts != nil {
		for _, d := range s.doubts {
			if d.exactness != 0 {
				l.until = max(l.until, d.since.Add(MaxTTL))
			}
		}
	}
	return l
}

// mayInclude reports whether a lease with this nonce, which the partition does not know at now, may have been lost
// rather than ended. It goes only by the epoch in the nonce and by the time: the caller asks leaseSet.provesEnded
// whether the partition saw the lease end.
func (l lostLeases) mayInclude(nonce uint64, now Instant) bool {
	return now < l.until && (l.epoch == 0 || epochOf(nonce) != l.epoch)
}

// mayLack reports whether the lease ref, which the partition doesn't have, may have been lost in a crash or
// granted on another side of a split.
func (s *state) mayLack(ref LeaseRef, now Instant) bool {
	if _, e := s.splits.entry(leaseID{ref.Key.ID, ref.run(), ref.Nonce}); e.dead != nil || e.report != nil {
		return false
	}
	lost := s.lostLeases()
	if lost.split != nil {
		lost.until = forEver
	}
	return lost.mayInclude(ref.Nonce, now)
}
