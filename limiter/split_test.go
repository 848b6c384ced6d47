package limiter

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"
)

// A splitRig has the leaders on two sides of a split. Each request counts in a month and an hour, for the
// key and for a meter.
type splitRig struct {
	*testing.T
	tier      *Tier
	now       Instant
	near, far *Table
	logs      map[*Table][]Piece
	runs      uint64
	pending   bool // leases are for several keys
}

const (
	splitEstimate = 1000
	splitTTL      = 30 * time.Second
	splitMaxKeys  = 100
)

var nearKey, farKey = Key{ID: IdentityOf(1<<41, 1<<60)}, Key{ID: IdentityOf(2<<41, 2<<60)}

func newSplitRig(t *testing.T) *splitRig {
	windows := []Window{{MaxLimit, CalendarMonth}, {MaxLimit, time.Hour}}
	spec := TierSpec{Name: "t", Windows: windows, Concurrent: MaxConcurrent, Meters: []MeterSpec{{"tokens", windows}}}
	r := &splitRig{T: t, tier: goldenTier(t, spec), now: Instant(365*oneDay + time.Hour), logs: map[*Table][]Piece{}}
	r.near = r.newTable(1)
	return r
}

func (r *splitRig) newTable(epoch Epoch) *Table {
	table, err := NewTable(Config{Partitions: 1, MaxKeys: splitMaxKeys, Tier: func(string) *Tier { return r.tier }})
	r.must(err)
	table.SetEpoch(0, epoch)
	return table
}

func (r *splitRig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *splitRig) copyOf(table *Table, epoch Epoch) *Table {
	snapshot, _ := table.Snapshot(nil, 0, 0)
	copied := r.newTable(0)
	r.must(copied.Install(0, snapshot, 0, r.now))
	copied.SetEpoch(0, epoch)
	return copied
}

// split starts the far side, with a copy of the near one or with nothing.
func (r *splitRig) split(hasCopy bool) {
	r.wait(time.Second)
	if r.far = r.newTable(2); hasCopy {
		r.far = r.copyOf(r.near, 2)
	} else {
		r.far.Doubt(0, Degraded, r.now, false)
	}
	for _, side := range []*Table{r.near, r.far} {
		side.Record(0, true)
		side.BeginSplit(0, []string{"other"}, nil, r.now, r.now)
	}
}

// wait lets time pass. Each side forgets what has expired, and logs its changes.
func (r *splitRig) wait(d time.Duration) {
	r.now = r.now.Add(d)
	for _, side := range []*Table{r.near, r.far} {
		if side == nil {
			continue
		}
		side.Sweep(r.now, maxSweptSlots)
		if piece := take(side); piece.Bytes != nil {
			r.logs[side] = append(r.logs[side], piece)
		}
	}
}

func (r *splitRig) reserve(side *Table, key Key) LeaseRef {
	r.Helper()
	r.runs++
	a := Acquisition{
		Key: key, Tier: r.tier, Run: RunHashOf(r.runs, 0), TTL: splitTTL, Nonce: r.runs, RunID: "run", Pending: r.pending,
		Cost: new(Cost(splitEstimate)), Meters: new(tokens(splitEstimate)),
	}
	g, err := side.Acquire(&a, r.now)
	if r.must(err); !g.Granted {
		r.Fatal("a run was denied")
	}
	r.wait(10 * time.Millisecond)
	return LeaseRef{Key: key, Run: a.Run, Nonce: g.Nonce}
}

func (r *splitRig) settle(side *Table, ref LeaseRef, cost Cost, want bool) {
	r.Helper()
	_, settled, err := side.SettleMeters(ref, &cost, tokens(cost), r.now)
	if r.must(err); settled != want {
		r.Errorf("settled is %v for the cost %d", settled, cost)
	}
	r.wait(10 * time.Millisecond)
}

func (r *splitRig) use(side *Table, key Key, cost Cost) {
	r.Helper()
	r.settle(side, r.reserve(side, key), cost, true)
}

func (r *splitRig) renew(side *Table, ref LeaseRef) {
	r.Helper()
	_, err := side.Renew(ref, splitTTL, r.tier, r.now)
	r.must(err)
}

// merge merges the loser into the winner, by its log or its state, and returns a copy that has followed.
func (r *splitRig) merge(winner, loser *Table, byLog bool) *Table {
	r.Helper()
	r.wait(time.Millisecond)
	var snapshot []byte
	pieces := r.logs[loser]
	if !byLog {
		snapshot, _ = loser.Snapshot(nil, 0, 0)
		pieces = nil
	}
	decoded, err := winner.Decode(snapshot, pieces, 0, r.now)
	r.must(err)
	defer decoded.Release()
	if decoded.SetOverlap(Overlap{Until: forEver}); loser.partitions[0].began() > 0 {
		decoded.SetOverlap(Overlap{})
	}
	replica := r.copyOf(winner, 3)
	for done := false; !done; {
		merged, err := winner.Merge(0, decoded, 1, r.now)
		if r.must(err); merged.Batch.Last > 0 {
			r.must(replica.Apply(0, merged.Batch.Bytes, 0, r.now))
		}
		done = merged.Done
	}
	return replica
}

// want checks all four counts of a key, and how many slots it has taken.
func (r *splitRig) want(table *Table, key Key, units uint32, slots int) {
	r.Helper()
	usage, err := table.Usage(UsageQuery{Key: key, Tier: r.tier}, r.now)
	r.must(err)
	for i, w := range slices.Concat(usage.Windows, usage.Meters[0]) {
		if w.Used != units {
			r.Errorf("count %d of key %v is %d, want %d", i, key.ID, w.Used, units)
		}
	}
	if state, _ := table.Inspect(key, r.now); len(state.Leases) != slots {
		r.Errorf("key %v has %d leases, want %d", key.ID, len(state.Leases), slots)
	}
	if got, want := table.Keys(), table.KeysOf(0); got != want {
		r.Errorf("the table counts %d keys, and has %d", got, want)
	}
}

// eachRepair runs a story for each winner, once with the loser's log and once with only its state. The story
// calls repair, which returns the tables that must have the result.
func eachRepair(t *testing.T, story func(r *splitRig, repair func() []*Table)) {
	for _, winner := range []string{"near", "far"} {
		for _, byLog := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s wins, by log %v", winner, byLog), func(t *testing.T) {
				r := newSplitRig(t)
				story(r, func() []*Table {
					if winner == "far" {
						return []*Table{r.far, r.merge(r.far, r.near, byLog)}
					}
					return []*Table{r.near, r.merge(r.near, r.far, byLog)}
				})
			})
		}
	}
}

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

// twins splits the network while an acquisition is in flight, and has both sides grant it.
func (r *splitRig) twins() (near, far LeaseRef) {
	r.use(r.near, nearKey, 5000)
	r.split(true)
	near = r.reserve(r.near, nearKey)
	r.runs--
	return near, r.reserve(r.far, nearKey)
}

func TestAnAcquisitionThatBothSidesHaveGrantedCountsOnce(t *testing.T) {
	for _, hasNear := range []bool{true, false} {
		for _, releasesEarly := range []bool{true, false} {
			eachRepair(t, func(r *splitRig, repair func() []*Table) {
				near, ref := r.twins()
				side := r.far
				if hasNear {
					ref, side = near, r.near
				}
				if releasesEarly {
					r.settle(side, ref, 7, true)
					r.wait(2 * MaxTTL)
				}
				for _, table := range repair() {
					if !releasesEarly {
						r.want(table, nearKey, 5000+splitEstimate, 1)
						r.renew(table, ref)
						r.settle(table, ref, 7, true)
					}
					r.want(table, nearKey, 5007, 0)
				}
			})
		}
	}
}

func TestACanceledTwinLeavesTheOtherOneAlone(t *testing.T) {
	eachRepair(t, func(r *splitRig, repair func() []*Table) {
		r.pending = true
		near, far := r.twins()
		if released, _, _ := r.far.Cancel(far, tokens(0), r.now); !released {
			r.Fatal("the lease was not canceled")
		}
		for _, table := range repair() {
			r.want(table, nearKey, 5000+splitEstimate, 1)
			r.settle(table, near, 7, true)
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

func TestALapsedLeaseIsSettledOnlyWhileItsSplitLasts(t *testing.T) {
	r := newSplitRig(t)
	first, second := r.reserve(r.near, nearKey), r.reserve(r.near, nearKey)
	r.split(true)
	later := r.reserve(r.near, nearKey)
	r.wait(2 * MaxTTL)
	r.want(r.near, nearKey, 3*splitEstimate, 0)
	r.settle(r.near, first, 7, true)
	r.settle(r.near, first, 7, true)
	r.settle(r.near, later, 7, true)
	r.near.EndSplit(0, r.near.Splits(0)[0].Number, r.now)
	r.settle(r.near, second, 7, false)
	r.want(r.near, nearKey, splitEstimate+2*7, 0)
	r.wait(2 * MaxTTL)
	if n := r.near.LeaseMemory(); n != 0 {
		t.Errorf("leases take %d bytes after the split", n)
	}
}

func TestARepeatedReleaseOfALapsedLeaseDoesNotConfirmAFailedMeter(t *testing.T) {
	r := newSplitRig(t)
	ref := r.reserve(r.near, nearKey)
	r.split(true)
	r.tier = nil // so a meter that the lease hasn't reserved can't count
	for range 3 {
		r.wait(2 * MaxTTL)
		for range 2 {
			if _, settled, _ := r.near.SettleMeters(ref, nil, Meters{{Name: "images", Cost: 3}}, r.now); settled {
				t.Error("the release says that the meter counts")
			}
			r.wait(time.Second)
		}
	}
}

// Only the meter is limited for long, so the key's own record goes once its lease has expired.
func TestALapsedLeaseIsSettledInAFullTable(t *testing.T) {
	for _, cost := range []Cost{7, splitEstimate + 7} {
		r := newSplitRig(t)
		windows, meters := []Window{{MaxLimit, time.Second}}, []MeterSpec{{"tokens", []Window{{MaxLimit, time.Hour}}}}
		r.tier = goldenTier(t, TierSpec{Name: "t", Windows: windows, Concurrent: 1, Meters: meters})
		ref := r.reserve(r.near, nearKey)
		r.split(true)
		r.wait(2 * MaxTTL)
		for i := uint64(3); r.near.Keys() < splitMaxKeys; i++ {
			r.near.Check(Key{ID: IdentityOf(i<<41, i<<50)}, r.tier, 1, r.now)
		}
		for range 2 {
			_, settled, err := r.near.SettleMeters(ref, nil, tokens(cost), r.now)
			if r.must(err); !settled || r.near.Keys() != splitMaxKeys {
				t.Errorf("settled is %v, and the table has %d keys", settled, r.near.Keys())
			}
		}
		for _, table := range []*Table{r.near, r.merge(r.far, r.near, true)} {
			usage, err := table.Usage(UsageQuery{Key: nearKey, Tier: r.tier}, r.now)
			if r.must(err); usage.Meters[0][0].Used != uint32(cost) {
				t.Errorf("the meter counts %d tokens, want %d", usage.Meters[0][0].Used, cost)
			}
		}
	}
}

func TestALapsedLeaseReturnsNothingToACorrectedCount(t *testing.T) {
	r := newSplitRig(t)
	reset, set := r.reserve(r.near, nearKey), r.reserve(r.near, farKey)
	r.split(true)
	r.wait(2 * MaxTTL)
	for _, key := range []Key{nearKey, nearKey.Meter("tokens")} {
		_, err := r.near.Reset(key, r.now)
		r.must(err)
	}
	r.wait(time.Second)
	r.use(r.near, nearKey, 5000)
	r.settle(r.near, reset, 7, false)
	r.want(r.near, nearKey, 5000, 0)

	_, err := r.near.SetUsage(UsageUpdate{Key: farKey, Per: CalendarMonth, RenewsOn: 1, Used: 5000}, r.now)
	r.must(err)
	r.settle(r.near, set, 7, true)
	if usage, _ := r.near.Usage(UsageQuery{Key: farKey, Tier: r.tier}, r.now); usage.Windows[0].Used != 5000 || usage.Windows[1].Used != 7 {
		t.Errorf("the month and the hour are %+v, want 5000 and 7", usage.Windows)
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
