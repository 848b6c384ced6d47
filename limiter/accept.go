package limiter

import "time"

// An operator can accept the counts of a partition as they are. Each doubt is then in one of two states:
//
//	           Doubt              Accept
//	no doubt ─────────▶ open ───────────────▶ accepted
//	                     ▲────────────────────────┘
//	                       Doubt, of the same kind
//
// Invariants:
//   - Only open doubts make decisions inexact or halve limits. Accepting changes no count.
//   - Accept covers the doubts that the partition has at that moment. A doubt that is added later is
//     open, even if it is about an earlier time, as when a late disk can't be merged. No instants are
//     compared, because they shift whenever a state moves.
//   - An accepted doubt stays in the state, because the history is still as short as it was. Lost leases
//     are still adopted when they are renewed, and after a split the longer history still wins.
//   - The acceptance is part of the state, so copies and disks have it.
//   - Whatever loses the acceptance opens the doubts again, and never hides one. That happens if the
//     holder crashes before a copy has the change, or if the state comes from files of release 0.3.0,
//     which dropped skippable records.

// Accept accepts the doubts that p has now, and records that for the copies. Only nodes call it.
func (t *Table) Accept(p PartitionID, now Instant) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.lastDoubt == noDoubt {
		return
	}
	part.acceptDoubts(allDoubts)
	if r := part.recorder; r != nil {
		r.begin(changeSkippable, part.advanceClock(now))
		r.buf = allDoubts.appendField(r.buf)
	}
}

// IsLossAccepted reports whether p has a Degraded doubt that is accepted. Only nodes call it.
func (t *Table) IsLossAccepted(p PartitionID) bool {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	return part.doubts != nil && part.doubts[0].accepted
}

// IsHalved reports whether p halves the limits of a tier with this longest window. Only nodes call it.
func (t *Table) IsHalved(p PartitionID, longest time.Duration, now Instant) bool {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	return part.doubts.active(longest, now).half
}

// Exactness returns the exactness that the open doubts of p give to a window that reaches back for
// this long. Only nodes call it.
func (t *Table) Exactness(p PartitionID, reach time.Duration, now Instant) Exactness {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	return max(Exact, part.doubts.active(reach, now).exactness)
}

// A doubtSet has bit i set for element i of doubts.
type doubtSet byte

const allDoubts doubtSet = 1<<len(doubts{}) - 1

// appendField appends the set as the field of a skippable record.
func (set doubtSet) appendField(b []byte) []byte { return append(b, tagAccepted, 1, byte(set)) }

// acceptedSet returns which doubts are accepted. ds may be nil.
func (ds *doubts) acceptedSet() (set doubtSet) {
	for i := 0; ds != nil && i < len(ds); i++ {
		if ds[i].accepted {
			set |= 1 << i
		}
	}
	return set
}

// acceptDoubts accepts the doubts in set that s has.
func (s *state) acceptDoubts(set doubtSet) {
	if s.doubts == nil {
		return
	}
	ds := *s.doubts
	for i := range ds {
		if ds[i].exactness != 0 && set&(1<<i) != 0 {
			ds[i].accepted = true
		}
	}
	s.setDoubts(ds)
}
