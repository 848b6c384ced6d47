package sim

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// naiveStore keeps state in the simplest way there is: each unit by its number, so that one that is lost or
// counts twice can be named.
type naiveStore struct {
	partitions []naivePartition
	wake       func() // is called when there are changes to take,
	wakeSent   bool   // once until they are taken
}

// naivePartition is one partition of a naiveStore.
type naivePartition struct {
	permit    limiter.Instant
	recording bool
	epoch     uint64  // of the leases that are granted
	seq       uint64  // the last change
	untaken   changes // since the last take
	state
}

// changes are those of a partition with the numbers from first to last, encoded.
type changes struct {
	first, last uint64
	since       limiter.Instant // of the first
	bytes       []byte
}

// newNaiveStore returns an empty store that may not decide yet. It calls wake when there are changes to
// replicate.
func newNaiveStore(partitions int, wake func()) *naiveStore {
	return &naiveStore{partitions: make([]naivePartition, partitions), wake: wake}
}

// mayDecide returns a partition, and the beginning of an answer: whether the store may decide for it, and
// until when.
func (s *naiveStore) mayDecide(p limiter.PartitionID, now limiter.Instant) (*naivePartition, decision) {
	np := &s.partitions[p]
	behind := np.untaken.last > 0 && now.Sub(np.untaken.since) > maxUntaken
	return np, decision{decided: now < np.permit && !behind, permit: np.permit}
}

// check admits the unit if the key has fewer than limit in its window.
func (s *naiveStore) check(k key, uid uint64, now limiter.Instant) decision {
	np, v := s.mayDecide(k.p, now)
	if v.decided && np.units(k.n, now) < limit {
		v.ok = true
		s.record(np, change{kind: unitAdmitted, key: k.n, a: uid, at: now}, now)
	}
	return v
}

// epochBits is where the epoch begins in a nonce. Below it is the lease's serial number.
const epochBits = 40

// serialOf returns the serial number in a nonce.
func serialOf(nonce uint64) uint64 { return nonce & (1<<epochBits - 1) }

// acquire grants a lease if the key has fewer than runLimit live ones. For a run that has one it returns
// that.
func (s *naiveStore) acquire(k key, run, serial uint64, ttl time.Duration, now limiter.Instant) decision {
	np, v := s.mayDecide(k.p, now)
	if !v.decided {
		return v
	}
	if l := np.leaseOf(k.n, run); l != nil && !l.released && l.end > now {
		v.ok, v.nonce = true, l.nonce
	} else if len(np.liveLeases(k.n, now)) < runLimit {
		v.ok, v.nonce = true, np.epoch<<epochBits|serial
		s.record(np, change{leaseGranted, k.n, run, v.nonce, now.Add(ttl)}, now)
	}
	return v
}

// renew extends a live lease. One that the store may lack is granted again.
func (s *naiveStore) renew(k key, run, nonce uint64, ttl time.Duration, now limiter.Instant) decision {
	np, v := s.mayDecide(k.p, now)
	if !v.decided {
		return v
	}
	l := np.leaseOf(k.n, run)
	switch {
	case l != nil && l.nonce == nonce && !l.released && l.end > now:
		v.ok = true
		s.record(np, change{leaseGranted, k.n, run, nonce, max(l.end, now.Add(ttl))}, now)
	case np.mayLack(l, nonce, now):
		v.ok = true // taken up again
		s.record(np, change{leaseGranted, k.n, run, nonce, now.Add(ttl)}, now)
	}
	return v
}

// release ends a live lease. Another holder may know a lease that this store may lack, or have renewed one that has expired
// here: for these it records a release too.
func (s *naiveStore) release(k key, run, nonce uint64, now limiter.Instant) decision {
	np, v := s.mayDecide(k.p, now)
	if !v.decided {
		return v
	}
	l := np.leaseOf(k.n, run)
	switch {
	case l != nil && l.nonce == nonce && !l.released && (l.end > now || np.exactness != 0):
		v.ok = l.end > now
		s.record(np, change{leaseReleased, k.n, run, nonce, l.end}, now)
	case np.mayLack(l, nonce, now):
		// It may have been lost here, and be known to another holder.
		s.record(np, change{leaseReleased, k.n, run, nonce, now.Add(limiter.MaxTTL)}, now)
	}
	return v
}

// mayLack reports whether the lease with a nonce may exist though this partition does not know it, as it was
// taken over with some state missing. l is what is known of the lease's run, or nil.
func (np *naivePartition) mayLack(l *leaseState, nonce uint64, now limiter.Instant) bool {
	if np.exactness == 0 || nonce>>epochBits == np.epoch {
		return false
	}
	return l == nil || !np.wasReplaced(nonce) && l.nonce != nonce && (l.released || l.end <= now)
}

func (s *naiveStore) permitOf(p limiter.PartitionID) (limiter.Instant, uint64) {
	return s.partitions[p].permit, s.partitions[p].seq
}

func (s *naiveStore) liveLeases(k key, now limiter.Instant) []uint64 {
	return s.partitions[k.p].liveLeases(k.n, now)
}

func (s *naiveStore) units(k key, now limiter.Instant) int { return s.partitions[k.p].units(k.n, now) }

// isMissing reports whether the store does not have a unit.
func (s *naiveStore) isMissing(k key, uid uint64) bool {
	return !slices.ContainsFunc(s.partitions[k.p].admitted, func(h countedUnit) bool { return h.uid == uid })
}

// record applies a change to a partition and records it for its copies.
func (s *naiveStore) record(np *naivePartition, c change, now limiter.Instant) {
	np.apply(c)
	np.deleteExpired(now)
	if !np.recording {
		return
	}
	np.seq++
	if np.untaken.last == 0 {
		np.untaken.first, np.untaken.since = np.seq, now
	}
	np.untaken.last = np.seq
	np.untaken.bytes = c.encode(np.untaken.bytes)
	if !s.wakeSent {
		s.wakeSent = true
		s.wake()
	}
}

// The rest is for machines. limiter.Table says what they expect.

func (s *naiveStore) setPermit(p limiter.PartitionID, until limiter.Instant) uint64 {
	s.partitions[p].permit = until
	return s.partitions[p].seq
}

// setRecording starts or stops the recording of changes, from number 1 on.
func (s *naiveStore) setRecording(p limiter.PartitionID, on bool) {
	np := &s.partitions[p]
	np.recording, np.seq, np.untaken = on, 0, changes{}
}

// pause stops the recording of changes, which takes one number, or continues it. It returns the last number.
func (s *naiveStore) pause(p limiter.PartitionID, on bool) uint64 {
	np := &s.partitions[p]
	np.recording = !on
	if on {
		np.seq++
		np.untaken = changes{}
	}
	return np.seq
}

// take returns the changes since the last call.
func (s *naiveStore) take(p limiter.PartitionID) changes {
	c := s.partitions[p].untaken
	s.partitions[p].untaken = changes{}
	return c
}

// dirty calls each for the partitions that have changes to take.
func (s *naiveStore) dirty(each func(limiter.PartitionID)) {
	s.wakeSent = false
	for i := range s.partitions {
		if s.partitions[i].untaken.last > 0 {
			each(limiter.PartitionID(i))
		}
	}
}

// merge adds another holder's units and leases. Units that both have count twice, unless a real store could
// have compared the states.
func (s *naiveStore) merge(p limiter.PartitionID, other state, now limiter.Instant) {
	np := &s.partitions[p]
	for _, h := range other.admitted {
		if other.isComparable && !s.isMissing(key{p, h.key}, h.uid) {
			continue
		}
		s.record(np, change{kind: unitAdmitted, key: h.key, a: h.uid, at: h.at}, now)
	}
	for _, l := range other.leases {
		if np.wasReplaced(l.nonce) {
			continue // another holder may have renewed it in vain
		}
		if own := np.leaseOf(l.key, l.run); l.end > now && own.isReplacedBy(l) {
			c := change{leaseGranted, l.key, l.run, l.nonce, l.end}
			if l.released {
				c.kind = leaseReleased
			}
			if own != nil && own.nonce == l.nonce {
				c.at = max(l.end, own.end)
			}
			s.record(np, c, now)
		}
	}
}

func (s *naiveStore) doubt(p limiter.PartitionID, e limiter.Exactness, since limiter.Instant) {
	s.record(&s.partitions[p], change{kind: becameInexact, key: uint8(e), at: since}, since)
}

func (s *naiveStore) prolong(p limiter.PartitionID, d time.Duration, now limiter.Instant) {
	s.record(&s.partitions[p], change{kind: leasesProlonged, a: uint64(d)}, now)
}
