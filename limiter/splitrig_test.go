package limiter

import (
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
