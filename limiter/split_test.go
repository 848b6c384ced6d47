package limiter

import (
	"bytes"
	"testing"
)

func TestKeysThatOppositeSidesHaveServedAreExact(t *testing.T) {
	eachRepair(t, func(r *splitRig, repair func() []*Table) {
		r.use(r.near, nearKey, 1)
		r.use(r.near, farKey, 2)
		nearOpen, farOpen := r.reserve(r.near, nearKey), r.reserve(r.near, farKey)
		r.reserve(r.near, farKey) // and never released
		r.split(true)
		r.settle(r.near, nearOpen, 10, true)
		r.settle(r.far, farOpen, splitEstimate+20, true)
		r.wait(2 * MaxTTL) // nothing else is left of those leases
		r.use(r.near, nearKey, 100)
		r.use(r.far, farKey, 200)
		nearOpen, farOpen = r.reserve(r.near, nearKey), r.reserve(r.far, farKey)
		for _, table := range repair() {
			r.want(table, nearKey, 111+splitEstimate, 1)
			r.want(table, farKey, 222+3*splitEstimate, 1)
			r.settle(table, nearOpen, 3, true)
			r.settle(table, farOpen, 4, true)
			r.want(table, nearKey, 114, 0)
			r.want(table, farKey, 226+2*splitEstimate, 0)
		}
	})
}

func TestOpenReservationsOfBothSidesStayReservations(t *testing.T) {
	eachRepair(t, func(r *splitRig, repair func() []*Table) {
		r.use(r.near, nearKey, 5000)
		before := r.reserve(r.near, nearKey)
		r.split(true)
		open := []LeaseRef{before, r.reserve(r.near, nearKey), r.reserve(r.far, nearKey), r.reserve(r.far, nearKey)}
		for _, table := range repair() {
			r.want(table, nearKey, 5000+4*splitEstimate, 4)
			for _, ref := range open {
				r.settle(table, ref, 1, true)
			}
			r.want(table, nearKey, 5004, 0)
		}
	})
}

func TestAReleaseOnBothSidesCountsOnce(t *testing.T) {
	for _, cost := range []Cost{7, splitEstimate + 7} {
		eachRepair(t, func(r *splitRig, repair func() []*Table) {
			r.use(r.near, nearKey, 5000)
			ref := r.reserve(r.near, nearKey)
			r.split(true)
			r.settle(r.near, ref, cost, true)
			r.settle(r.far, ref, cost, true)
			r.wait(2 * MaxTTL)
			for _, table := range repair() {
				r.want(table, nearKey, 5000+uint32(cost), 0)
			}
		})
	}
}

func TestOnlyTheCostThatCountsIsConfirmedAfterTwoDifferentReleases(t *testing.T) {
	for _, costs := range [][2]Cost{{5, 9}, {9, 5}, {5, splitEstimate + 9}} {
		r := newSplitRig(t)
		r.use(r.near, nearKey, 5000)
		ref := r.reserve(r.near, nearKey)
		r.split(true)
		r.renew(r.far, ref) // so that its tombstone lasts longer
		r.settle(r.near, ref, costs[0], true)
		r.settle(r.far, ref, costs[1], true)
		r.merge(r.near, r.far, true)
		r.want(r.near, nearKey, 5000+uint32(costs[0]), 0)
		r.settle(r.near, ref, costs[0], true)
		r.settle(r.near, ref, costs[1], false)
	}
}

// The far side has never had the lease. If the run renews it there, that side adopts it.
func TestACostCountsOnASideThatLacksTheLease(t *testing.T) {
	for _, renews := range []bool{false, true} {
		for _, cost := range []Cost{7, splitEstimate + 7} {
			for _, byLog := range []bool{true, false} {
				r := newSplitRig(t)
				r.use(r.near, nearKey, 5000)
				ref := r.reserve(r.near, nearKey)
				r.split(false)
				if renews {
					r.renew(r.far, ref)
				}
				r.settle(r.far, ref, cost, renews)
				r.wait(2 * MaxTTL)
				for _, table := range []*Table{r.near, r.merge(r.near, r.far, byLog)} {
					r.want(table, nearKey, 5000+uint32(cost), 0)
				}
			}
		}
	}
}

func TestALeaseOfOneSideIsReleasedOnTheOther(t *testing.T) {
	eachRepair(t, func(r *splitRig, repair func() []*Table) {
		r.use(r.near, nearKey, 5000)
		r.split(true)
		r.settle(r.far, r.reserve(r.near, nearKey), 7, false)
		adopted := r.reserve(r.near, nearKey)
		r.renew(r.far, adopted)
		r.settle(r.far, adopted, 0, true)
		r.wait(2 * MaxTTL)
		for _, table := range repair() {
			r.want(table, nearKey, 5007, 0)
		}
	})
}

func TestALeaseThatIsRenewedOnTheOtherSideIsSettledAfterTheRepair(t *testing.T) {
	eachRepair(t, func(r *splitRig, repair func() []*Table) {
		r.use(r.near, nearKey, 5000)
		r.split(true)
		ref := r.reserve(r.near, nearKey)
		for range 4 {
			r.renew(r.far, ref)
			r.wait(splitTTL / 2)
		}
		for _, table := range repair() {
			r.want(table, nearKey, 5000+splitEstimate, 1)
			r.settle(table, ref, 7, true)
			r.want(table, nearKey, 5007, 0)
		}
	})
}

func TestAKeysOnlyUsageIsAnOpenReservation(t *testing.T) {
	eachRepair(t, func(r *splitRig, repair func() []*Table) {
		r.split(true)
		ref := r.reserve(r.near, nearKey)
		for _, table := range repair() {
			r.want(table, nearKey, splitEstimate, 1)
			r.settle(table, ref, splitEstimate+7, true)
			r.want(table, nearKey, splitEstimate+7, 0)
		}
	})
}

func TestARepeatedReleaseIsConfirmedAfterTheRepair(t *testing.T) {
	eachRepair(t, func(r *splitRig, repair func() []*Table) {
		r.split(true)
		ref := r.reserve(r.near, nearKey)
		r.settle(r.far, ref, 7, false)
		for _, table := range repair() {
			r.settle(table, ref, 7, true)
			r.settle(table, ref, 8, false)
			r.want(table, nearKey, 7, 0)
		}
	})
}

func TestASettlementJustBeforeTheSplitIsNoticedStands(t *testing.T) {
	r := newSplitRig(t)
	ref := r.reserve(r.near, nearKey)
	r.far = r.copyOf(r.near, 2)
	r.far.Record(0, true)
	r.far.BeginSplit(0, []string{"near"}, nil, r.now, r.now)
	r.near.Record(0, true)
	_, _, err := r.near.SettleMeters(ref, new(Cost(7)), tokens(7), r.now)
	r.must(err)
	r.near.BeginSplit(0, []string{"far"}, []Changes{r.near.Take(0)}, r.now, r.now)
	r.wait(2 * MaxTTL)
	r.want(r.merge(r.far, r.near, false), nearKey, 7, 0)
}

// The far side takes over an old copy, and prolongs a lease that the near side has long forgotten.
func TestALeaseThatExpiredBeforeTheSplitCountsOnce(t *testing.T) {
	for _, nearWins := range []bool{true, false} {
		r := newSplitRig(t)
		r.reserve(r.near, nearKey)
		oldCopy := r.copyOf(r.near, 2)
		r.wait(2 * splitTTL)
		r.near.Record(0, true)
		r.near.BeginSplit(0, []string{"far"}, nil, r.now, r.now)
		r.far = oldCopy
		r.far.Record(0, true)
		r.far.BeginSplit(0, []string{"near"}, nil, r.now.Add(-2*splitTTL), r.now)
		r.far.Prolong(0, 2*splitTTL, r.now)
		winner, loser := r.far, r.near
		if nearWins {
			winner, loser = loser, winner
		}
		r.want(r.merge(winner, loser, false), nearKey, splitEstimate, 1)
	}
}

func TestALongOrFlappingSplitTakesLimitedMemory(t *testing.T) {
	r := newSplitRig(t)
	first := r.reserve(r.near, nearKey)
	var memory int64
	for i := range 5 * maxSplits {
		r.near.BeginSplit(0, []string{"far"}, nil, r.now, r.now)
		for range 500 {
			r.reserve(r.near, farKey)
		}
		for range 50 {
			r.wait(splitTTL)
		}
		if i == 3*maxSplits {
			memory = r.near.LeaseMemory()
		}
	}
	if n := len(r.near.Splits(0)); n != maxSplits || r.near.LeaseMemory() > memory {
		t.Errorf("%d splits take %d bytes, and took %d before", n, r.near.LeaseMemory(), memory)
	}
	r.settle(r.near, first, 7, true)
}

// With a member missing for good, leases expire and are released late, and others were granted elsewhere.
func TestLateAndUnknownReleasesTakeLimitedMemory(t *testing.T) {
	r := newSplitRig(t)
	r.near.BeginSplit(0, []string{"far"}, nil, r.now, r.now)
	for range 400 {
		var refs []LeaseRef
		for range 100 {
			refs = append(refs, r.reserve(r.near, nearKey))
		}
		r.wait(splitTTL)
		for _, ref := range refs {
			r.near.SettleMeters(ref, new(Cost(7)), tokens(7), r.now)
			ref.Run.lo, ref.Nonce = 1, Epoch(2).stamp(ref.Nonce)
			r.near.SettleMeters(ref, new(Cost(7)), tokens(7), r.now)
		}
	}
	r.wait(2 * MaxTTL)
	if n := r.near.LeaseMemory(); n > minSplitRoom+1000 || n < minSplitRoom/2 {
		t.Errorf("the entries take %d bytes", n)
	}
}

func TestAReleaseWaitsForTheMergeThatBringsItsLease(t *testing.T) {
	r := newSplitRig(t)
	r.split(true)
	ref := r.reserve(r.far, farKey)
	decoded, err := r.near.Decode(nil, r.logs[r.far], 0, r.now)
	r.must(err)
	defer decoded.Release()
	decoded.SetOverlap(Overlap{})
	merged, err := r.near.Merge(0, decoded, 1, r.now)
	r.must(err)
	if _, _, err := r.near.SettleMeters(ref, new(Cost(7)), tokens(7), r.now); err != ErrUndecided {
		t.Errorf("between two batches the error is %v", err)
	}
	for !merged.Done {
		merged, err = r.near.Merge(0, decoded, 1, r.now)
		r.must(err)
	}
	r.settle(r.near, ref, 7, true)
	r.want(r.near, farKey, 7, 0)
}

// A copy that has followed the changes, and one that has read the snapshot, have what the holder has.
func TestTheEncodingOfSplitsIsStable(t *testing.T) {
	r := newSplitRig(t)
	r.reserve(r.near, nearKey)
	settled := r.reserve(r.near, nearKey)
	follower := r.copyOf(r.near, 0)
	r.near.Record(0, true)
	r.near.BeginSplit(0, []string{"n2", "n3"}, nil, r.now, r.now)
	r.near.BeginSplit(0, []string{"n4"}, nil, r.now, r.now)
	r.near.SettleMeters(settled, new(Cost(splitEstimate+7)), nil, r.now)
	r.near.SettleMeters(LeaseRef{Key: farKey, Run: RunHash{9, 9}, Nonce: 9}, nil, tokens(5), r.now)
	r.near.EndSplit(0, 2, r.now)
	snapshot, _ := r.near.Snapshot(nil, 0, 0)
	r.must(follower.Apply(0, golden(t, "change-splits", r.near.Take(0).Bytes), 0, r.now))
	reader := r.newTable(0)
	r.must(reader.Install(0, golden(t, "state-splits", snapshot), 0, r.now))

	want := r.near.partitions[0].splits
	if len(want.open) != 1 || len(want.entries) != 5 {
		t.Fatalf("the holder has %d splits and %d entries", len(want.open), len(want.entries))
	}
	for name, table := range map[string]*Table{"follower": follower, "reader": reader} {
		if got := table.partitions[0].splits; !bytes.Equal(got.appendToSnapshot(nil, r.now), want.appendToSnapshot(nil, r.now)) {
			t.Errorf("the %s has %+v, want %+v", name, got, want)
		}
	}
}
