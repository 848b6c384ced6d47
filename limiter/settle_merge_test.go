package limiter

import (
	"math/rand/v2"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A splitWorld is two holders of a partition, which have the same state until a split, and the copy of the first.
type splitWorld struct {
	t      failer
	r      *rand.Rand
	tier   *Tier
	now    Instant
	tables [3]*Table // both holders, and the copy
	hits   []splitHit
}

// A splitHit is what some holder admitted.
type splitHit struct {
	at      Instant
	units   int // what it has really cost
	of      LeaseRef
	settled bool
}

const splitKey = 3

func (w *splitWorld) key() Key { return Key{0, Identity{splitKey, splitKey << 60}} }

// admit asks a holder for some units, mostly for a run or a reservation.
func (w *splitWorld) admit(table *Table) {
	w.t.Helper()
	r, cost := w.r, Cost(1+w.r.IntN(3))
	if r.IntN(4) == 0 {
		cost = Cost(1 + r.IntN(int(w.tier.Limit())))
	}
	h := splitHit{at: w.now, units: int(cost)}
	if r.IntN(4) == 0 {
		if table.Check(w.key(), w.tier, cost, w.now).Allowed {
			w.hits = append(w.hits, h)
		}
		return
	}
	a := &Acquisition{Key: w.key(), Tier: w.tier, Run: RunHash{r.Uint64(), 1}, RunID: "r", TTL: MaxTTL, Nonce: r.Uint64(), Cost: &cost, NoSlot: r.IntN(2) == 0}
	g, err := table.Acquire(a, w.now)
	if err != nil {
		w.t.Fatal(err)
	}
	if g.Granted {
		h.of = LeaseRef{Key: a.Key, Run: a.Run, Nonce: g.Nonce, NoSlot: a.NoSlot}
		w.hits = append(w.hits, h)
	}
}

// settle releases a run at one holder, or at both, and says what it has cost.
func (w *splitWorld) settle(tables ...*Table) {
	w.t.Helper()
	if len(w.hits) == 0 {
		return
	}
	h := &w.hits[len(w.hits)-1-w.r.IntN(min(len(w.hits), 20))]
	if h.settled || h.of == (LeaseRef{}) {
		return
	}
	if w.r.IntN(5) == 0 { // renewed before, so that its lease is among the latest changes
		_, _ = tables[0].Renew(h.of, MaxTTL, nil, w.now)
	}
	cost := Cost(w.r.IntN(h.units + 2))
	for _, table := range tables {
		_, settled, err := table.SettleMeters(h.of, &cost, nil, w.now)
		if err != nil {
			w.t.Fatal(err)
		}
		if settled && !h.settled {
			h.settled = true
			if int(cost) > h.units {
				w.hits = append(w.hits, splitHit{at: w.now, units: int(cost) - h.units})
				return
			}
			h.units = int(cost)
		}
	}
}

// check demands that a holder does not allow more than what both have admitted leaves.
func (w *splitWorld) check(name string, table *Table) {
	w.t.Helper()
	remaining := table.Check(w.key(), w.tier, 0, w.now).Remaining
	for _, win := range w.tier.Windows() {
		used := 0
		for _, h := range w.hits {
			if h.at.Add(win.Per) > w.now {
				used += h.units
			}
		}
		if remaining > 0 && used+int(remaining) > int(win.Limit) {
			w.t.Fatalf("%s: %d units have been used of %d in %v, and %d remain", name, used, win.Limit, win.Per, remaining)
		}
	}
}

func (w *splitWorld) pass() {
	w.now = w.now.Add(time.Duration(w.r.Int64N(w.tier.longest * int64(time.Millisecond) / int64(10+w.r.IntN(300)))))
}

// After a split a run may have been settled at either holder, or at both. When one merges what the other admitted, nothing
// is returned twice, nor taken from others: a key never gets more than it has left, at that holder and at its copy.
func TestMergedSettlementsReturnNothingTwice(t *testing.T) {
	inOneGoroutine(t)
	rapid.Check(t, func(rt *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 1))
		spec := stepTiers[r.IntN(len(stepTiers))].spec
		spec.Concurrent = MaxConcurrent
		tier, err := NewTier(spec)
		if err != nil {
			rt.Fatal(err)
		}
		w := &splitWorld{t: rt, r: r, tier: tier, now: Instant(100 * 24 * time.Hour)}
		for i := range w.tables {
			w.tables[i] = sharedTable(rt, Config{LargestLimit: tier.maxLimit})
		}
		one, other, copied := w.tables[0], w.tables[1], w.tables[2]
		one.Permit(0, forEver)
		one.Record(0, true)
		for range r.IntN(60) {
			w.pass()
			w.admit(one)
			if r.IntN(3) == 0 {
				w.settle(one)
			}
		}
		state, _ := one.Snapshot(nil, 0, 0)
		one.Take(0)
		for _, of := range w.tables[1:] {
			if err := of.Install(0, state, 0, w.now); err != nil {
				rt.Fatal(err)
			}
		}
		other.Permit(0, forEver)
		other.Record(0, true)
		var pieces []Piece
		for range r.IntN(80) {
			w.pass()
			switch r.IntN(6) {
			case 0, 1:
				w.admit(one)
			case 2, 3:
				w.admit(other)
			case 4:
				w.settle([][]*Table{{one}, {other}, {one, other}, {other, one}}[r.IntN(4)]...)
			default:
				if c := other.Take(0); c.Last > 0 {
					pieces = append(pieces, Piece{Bytes: c.Bytes})
				}
			}
		}
		if c := other.Take(0); c.Last > 0 {
			pieces = append(pieces, Piece{Bytes: c.Bytes})
		}
		if r.IntN(3) == 0 {
			whole, _ := other.Snapshot(nil, 0, 0)
			pieces = []Piece{{Bytes: whole}}
		}
		if err := one.MergePieces(0, pieces, 0, w.now, copied); err != nil {
			rt.Fatal(err)
		}
		w.check("after the merge", one)
		for range 60 {
			w.pass()
			w.admit(one)
			if r.IntN(2) == 0 {
				w.settle(one)
			}
			w.check("the holder", one)
			if r.IntN(5) == 0 {
				if c := one.Take(0); c.Last > 0 {
					if err := copied.Apply(0, c.Bytes, 0, w.now); err != nil {
						rt.Fatal(err)
					}
				}
				copied.Permit(0, forEver)
				w.check("the copy", copied)
				copied.Permit(0, 0)
			}
		}
	})
}

// What a run was settled for on the other side of a split is returned here too, if it had taken its units before the split.
// Further merges change nothing.
func TestMergeReturnsWhatWasSettledElsewhere(t *testing.T) {
	const start = Instant(time.Hour)
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{100, time.Minute}}, Concurrent: 1})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name     string
		settles  [2]bool // this holder, the other
		whole    bool    // the other's state is merged, not its changes: so what it still counts is there twice
		left     uint32
		renewals bool // the other side has renewed the lease before
	}{
		{name: "only there", settles: [2]bool{false, true}, left: 90},
		{name: "only there, after a renewal", settles: [2]bool{false, true}, left: 90, renewals: true},
		{name: "only here", settles: [2]bool{true, false}, left: 90},
		{name: "on both sides", settles: [2]bool{true, true}, left: 90},
		{name: "only there, and its state", settles: [2]bool{false, true}, whole: true, left: 80},
		{name: "on both sides, and its state", settles: [2]bool{true, true}, whole: true, left: 80},
	} {
		w := &splitWorld{now: start, tier: tier}
		for i := range w.tables {
			w.tables[i] = sharedTable(t, Config{})
			w.tables[i].Permit(0, forEver)
			w.tables[i].Record(0, true)
		}
		one, other := w.tables[0], w.tables[1]
		a := &Acquisition{Key: w.key(), Tier: tier, Run: RunHash{1, 1}, RunID: "r", TTL: 30 * time.Second, Nonce: 5, Cost: new(Cost(60))}
		if g, err := one.Acquire(a, w.now); err != nil || !g.Granted {
			t.Fatalf("%+v, %v", g, err)
		}
		state, _ := one.Snapshot(nil, 0, 0)
		if err := other.Install(0, state, 0, w.now); err != nil {
			t.Fatal(err)
		}
		w.now = w.now.Add(time.Second)
		ref := LeaseRef{Key: a.Key, Run: a.Run, Nonce: 5}
		if c.renewals {
			if _, err := other.Renew(ref, MaxTTL, nil, w.now); err != nil {
				t.Fatal(err)
			}
		}
		for i, settles := range c.settles {
			if !settles {
				continue
			}
			if _, settled, err := w.tables[i].SettleMeters(ref, new(Cost(10)), nil, w.now); !settled || err != nil {
				t.Errorf("%s: settled %v, %v", c.name, settled, err)
			}
		}
		var pieces []Piece
		if ch := other.Take(0); ch.Last > 0 {
			pieces = append(pieces, Piece{Bytes: ch.Bytes})
		}
		merges := 2
		if c.whole {
			whole, _ := other.Snapshot(nil, 0, 0)
			pieces, merges = []Piece{{Bytes: whole}}, 1
		}
		for range merges {
			if err := one.MergePieces(0, pieces, 0, w.now); err != nil {
				t.Fatal(err)
			}
			if left := one.Check(w.key(), tier, 0, w.now).Remaining; left != c.left {
				t.Errorf("%s: %d units are left, want %d", c.name, left, c.left)
			}
		}
		if _, settled, _ := one.SettleMeters(ref, new(Cost(10)), nil, w.now); !settled {
			t.Errorf("%s: a repeated release does not say that the cost counts", c.name)
		}
	}
}
