package limiter

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/overten/sluice/internal/testkit/testrand"
)

func TestHigherOfHasTheLargerCountSinceEachTick(t *testing.T) {
	timelines := rapid.Custom(func(t *rapid.T) *timeline {
		p, tick := &timeline{retention: 1000}, int64(0)
		for range rapid.IntRange(0, 8).Draw(t, "entries") {
			tick += rapid.Int64Range(1, 3).Draw(t, "gap")
			p.add(entry{tick, rapid.Uint32Range(1, 9).Draw(t, "units")})
		}
		p.lastHit = millis(tick)
		return p
	})
	rapid.Check(t, func(t *rapid.T) {
		a, b := timelines.Draw(t, "a"), timelines.Draw(t, "b")
		higher := higherOf(a, b)
		for tick := range int64(25) {
			since := func(p *timeline) uint64 { return p.between(tick, math.MaxInt64).total() }
			if want := max(since(a), since(b)); since(higher) != want {
				t.Fatalf("%v has %d units after tick %d, want %d", higher.entries, since(higher), tick, want)
			}
		}
	})
}

// A splitMonth has the leaders of one partition on the sides of a split, and one customer.
type splitMonth struct {
	t    *testing.T
	tier *Tier
	now  Instant
	runs uint64
}

// The windows of a splitMonth. The last one makes the ticks fine, so that old entries are thinned.
const (
	monthWindow = iota
	weekWindow
)

var monthKey = Key{ID: IdentityOf(1<<41, 7)}

func newSplitMonth(t *testing.T) *splitMonth {
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{MaxLimit, CalendarMonth}, {MaxLimit, 7 * oneDay}, {10_000, time.Second}}})
	if err != nil {
		t.Fatal(err)
	}
	return &splitMonth{t: t, tier: tier, now: Instant(365*oneDay + time.Hour)} // on the 1st of January
}

// leader returns a table that has the state of another one, or begins empty if that is nil.
func (w *splitMonth) leader(from *Table) *Table {
	table, err := NewTable(Config{Partitions: 1, MaxKeys: 100, Tier: func(string) *Tier { return w.tier }})
	if err != nil {
		w.t.Fatal(err)
	}
	if from == nil {
		table.Doubt(0, Degraded, w.now, false)
		table.Accept(0, w.now)
	} else {
		table.Replace(0, w.state(table, from), w.now)
	}
	table.Record(0, true)
	return table
}

// state returns the state of one table as another receives it, with its instants a little later.
func (w *splitMonth) state(to, from *Table) *Decoded {
	c, _ := from.Capture(0, Scope{})
	d, err := to.Decode(c.AppendTo(nil), nil, time.Millisecond, w.now)
	if err != nil {
		w.t.Fatal(err)
	}
	return d
}

// merge merges d into a table, one key at a time. It returns a copy, which must end up with the same counts.
func (w *splitMonth) merge(into *Table, d *Decoded, o Overlap) *Table {
	w.t.Helper()
	defer d.Release()
	into.TakeInto(nil, 0)
	replica := w.leader(into)
	d.SetOverlap(o)
	for done := false; !done; {
		merged, err := into.Merge(0, d, 1, w.now)
		if c := merged.Batch; err == nil && c.Last > 0 {
			err = replica.ApplyFrom(0, c.Bytes, c.First, c.First, 0, w.now)
		}
		if done = merged.Done; err != nil {
			w.t.Fatal(err)
		}
	}
	if got, want := w.usage(replica), w.usage(into); got.Windows[monthWindow].Used != want.Windows[monthWindow].Used || got.Exactness != want.Exactness {
		w.t.Fatalf("the copy has %+v, and its leader %+v", got, want)
	}
	return replica
}

func (w *splitMonth) usage(table *Table) KeyUsage {
	u, err := table.Usage(UsageQuery{Key: monthKey, Tier: w.tier}, w.now)
	if err != nil {
		w.t.Fatal(err)
	}
	return u
}

func (w *splitMonth) use(table *Table, units Cost) {
	w.now = w.now.Add(2 * time.Second)
	if !table.Check(monthKey, w.tier, units, w.now).Allowed {
		w.t.Fatal("a check was denied")
	}
}

func (w *splitMonth) reserve(table *Table, units Cost) LeaseRef {
	w.runs++
	w.now = w.now.Add(2 * time.Second)
	a := Acquisition{Key: monthKey, Tier: w.tier, Run: RunHashOf(w.runs, 0), TTL: time.Minute, Nonce: w.runs, NoSlot: true, Cost: &units}
	g, err := table.Acquire(&a, w.now)
	if err != nil || !g.Granted {
		w.t.Fatalf("a reservation was denied: %v", err)
	}
	return LeaseRef{Key: monthKey, Run: a.Run, Nonce: g.Nonce, NoSlot: true}
}

func (w *splitMonth) settle(table *Table, ref LeaseRef, cost Cost) {
	if _, settled, err := table.SettleMeters(ref, &cost, nil, w.now); !settled {
		w.t.Fatalf("a reservation was not settled: %v", err)
	}
}

func (w *splitMonth) set(table *Table, used uint32) {
	w.now = w.now.Add(2 * time.Second)
	if _, err := table.SetUsage(UsageUpdate{Key: monthKey, Per: CalendarMonth, RenewsOn: 1, Used: used}, w.now); err != nil {
		w.t.Fatal(err)
	}
}

func (w *splitMonth) reset(table *Table) {
	w.now = w.now.Add(2 * time.Second)
	if _, err := table.Reset(monthKey, w.now); err != nil {
		w.t.Fatal(err)
	}
}

// Three leaders go on from two weeks of the same history, thin it by themselves, and meet again and again.
func TestOverlappingStatesMeetInAnyOrder(t *testing.T) {
	r := testrand.New(t)
	for range 10 {
		w := newSplitMonth(t)
		sides := []*Table{w.leader(nil)}
		var sent []entry
		send := func(requests int) {
			for range requests {
				w.now = w.now.Add(time.Duration(r.Int64N(int64(10 * time.Minute))))
				units := 1 + r.Uint32N(9)
				w.use(sides[r.IntN(len(sides))], Cost(units))
				sent = append(sent, entry{w.now.ceilMillis(), units})
			}
		}
		send(4000)
		sides = append(sides, w.leader(sides[0]), w.leader(sides[0]))
		for range 30 {
			send(r.IntN(150))
			into, from := sides[r.IntN(3)], sides[r.IntN(3)]
			own, theirs := w.usage(into).Windows, w.usage(from).Windows
			w.merge(into, w.state(into, from), Overlap{Until: forEver})
			got := w.usage(into)
			if want := max(own[monthWindow].Used, theirs[monthWindow].Used); got.Windows[monthWindow].Used != want || got.Exactness != Recovering {
				t.Fatalf("the month has %d units with exactness %d, want %d as recovering", got.Windows[monthWindow].Used, got.Exactness, want)
			}
			week := (7 * oneDay).Milliseconds()
			most := (&timeline{entries: sent}).between(w.now.floorMillis()-week-2*week/maxLate, math.MaxInt64).total()
			if used, least := got.Windows[weekWindow].Used, max(own[weekWindow].Used, theirs[weekWindow].Used); used < least || uint64(used) > most {
				t.Fatalf("the week has %d units, want %d to %d", used, least, most)
			}
		}
	}
}

func TestWhatLowersACountSurvivesAMerge(t *testing.T) {
	for name, test := range map[string]struct {
		split       func(w *splitMonth, open LeaseRef, one, other *Table)
		month, week uint32
	}{
		"nothing": {func(w *splitMonth, _ LeaseRef, one, other *Table) { w.use(one, 3); w.use(other, 4) }, 5404, 5404},
		"a refund": {func(w *splitMonth, open LeaseRef, one, other *Table) {
			w.settle(one, open, 100)
			w.use(other, 4)
		}, 504, 504},
		"a reset":    {func(w *splitMonth, _ LeaseRef, one, _ *Table) { w.reset(one); w.use(one, 3) }, 3, 3},
		"a set":      {func(w *splitMonth, _ LeaseRef, one, _ *Table) { w.set(one, 70); w.use(one, 3) }, 73, 5403},
		"a set to 0": {func(w *splitMonth, _ LeaseRef, one, _ *Table) { w.set(one, 0) }, 0, 5400},
		"two sets":   {func(w *splitMonth, _ LeaseRef, one, other *Table) { w.set(one, 90); w.set(other, 70) }, 70, 5400},
		"a reset, and usage on the other side a day later": {func(w *splitMonth, _ LeaseRef, one, other *Table) {
			w.reset(one)
			w.now = w.now.Add(oneDay)
			w.use(other, 4)
		}, 4, 4},
	} {
		t.Run(name, func(t *testing.T) {
			for _, swapped := range []bool{false, true} {
				w := newSplitMonth(t)
				one := w.leader(nil)
				w.use(one, 400)
				open := w.reserve(one, 5000)
				other := w.leader(one)
				if test.split(w, open, one, other); swapped {
					one, other = other, one
				}
				for range 2 {
					w.merge(one, w.state(one, other), Overlap{Until: forEver})
					if u := w.usage(one).Windows; u[monthWindow].Used != test.month || u[weekWindow].Used != test.week {
						t.Errorf("swapped: %v. The counts are %d and %d, want %d and %d", swapped, u[monthWindow].Used, u[weekWindow].Used, test.month, test.week)
					}
				}
			}
		})
	}
}

func TestAStateThatBeganEmptyIsAdded(t *testing.T) {
	for name, test := range map[string]struct {
		until     time.Duration // from the start of the split
		set       uint32
		month     uint32
		exactness Exactness
	}{
		"the leader has nothing of it":       {until: -time.Second, month: 404, exactness: Exact},
		"the leader may have a part of it":   {until: time.Second, month: 400, exactness: Recovering},
		"an operator has restored the count": {until: -time.Second, set: 400, month: 404, exactness: Recovering},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSplitMonth(t)
			one := w.leader(nil)
			w.use(one, 400)
			other, split := w.leader(nil), w.now
			if test.set > 0 {
				w.set(other, test.set)
			}
			w.use(other, 4)
			w.merge(one, w.state(one, other), Overlap{Until: split.Add(test.until)})
			if u := w.usage(one); u.Windows[monthWindow].Used != test.month || u.Exactness != test.exactness {
				t.Errorf("the month has %d units with exactness %d, want %d with %d", u.Windows[monthWindow].Used, u.Exactness, test.month, test.exactness)
			}
		})
	}
}

func TestLoggedChangesAreAddedWithTheirRefunds(t *testing.T) {
	w := newSplitMonth(t)
	one := w.leader(nil)
	w.use(one, 400)
	other := w.leader(one)
	w.use(one, 3)
	var pieces []Piece
	take := func() {
		c, _ := other.TakeInto(nil, 0)
		pieces = append(pieces, Piece{Bytes: c.Bytes, From: c.First, First: 1})
	}
	open := w.reserve(other, 5000)
	take()
	w.settle(other, open, 100)
	take()
	d, err := one.Decode(nil, pieces, 0, w.now)
	if err != nil {
		t.Fatal(err)
	}
	w.merge(one, d, Overlap{})
	if u := w.usage(one); u.Windows[monthWindow].Used != 503 || u.Windows[weekWindow].Used != 503 || u.Exactness != Exact {
		t.Errorf("the usage is %+v, want exactly 503 units in both windows", u)
	}
}

func TestAReservationOfTheOtherSideIsSettledAfterTheMerge(t *testing.T) {
	for name, test := range map[string]struct {
		until   Instant
		settled bool
		used    uint32
	}{
		"its units were added":      {settled: true, used: 500},
		"the higher count was kept": {until: forEver, used: 5000},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSplitMonth(t)
			one := w.leader(nil)
			w.use(one, 400)
			other := w.leader(nil)
			open := w.reserve(other, 5000)
			replica := w.merge(one, w.state(one, other), Overlap{Until: test.until})
			for _, table := range []*Table{one, one, replica} { // a repeated release gets the same result
				_, settled, _ := table.SettleMeters(open, new(Cost(100)), nil, w.now)
				if u := w.usage(table).Windows; settled != test.settled || u[monthWindow].Used != test.used || u[weekWindow].Used != test.used {
					t.Errorf("settled is %v and the usage %+v, want %v and %d units", settled, u, test.settled, test.used)
				}
			}
		})
	}
}

// A side that began empty restores a lease, and counts its whole cost. The estimate must not count too.
func TestALeaseIsRestoredAndSettledOnTheOtherSide(t *testing.T) {
	w := newSplitMonth(t)
	windows := []Window{{MaxLimit, CalendarMonth}, {MaxLimit, 7 * oneDay}}
	tier, err := NewTier(TierSpec{Name: "t", Windows: windows, Meters: []MeterSpec{{Name: "tokens", Windows: windows}}})
	if err != nil {
		t.Fatal(err)
	}
	w.tier = tier
	one := w.leader(nil)
	a := Acquisition{
		Key: monthKey, Tier: tier, Run: RunHashOf(1, 0), TTL: time.Minute, Nonce: 1, NoSlot: true,
		Cost: new(Cost(5000)), Meters: &Meters{{Name: "tokens", Cost: 5000}},
	}
	g, err := one.Acquire(&a, w.now)
	if err != nil {
		t.Fatal(err)
	}
	ref := LeaseRef{Key: monthKey, Run: a.Run, Nonce: g.Nonce, NoSlot: true}
	w.now = w.now.Add(time.Second)
	other := w.leader(nil)
	other.CheckMeters(KeyCheck{Key: monthKey, Tier: tier, Cost: 1}, Meters{{Name: "tokens", Cost: 1}}, w.now)
	if _, err := other.Renew(ref, time.Minute, tier, w.now); err != nil {
		t.Fatal(err)
	}
	if _, settled, err := other.SettleMeters(ref, new(Cost(300)), Meters{{Name: "tokens", Cost: 300}}, w.now); !settled {
		t.Fatalf("the lease was not settled: %v", err)
	}
	w.merge(one, w.state(one, other), Overlap{})
	u := w.usage(one)
	for _, window := range slices.Concat(u.Windows, u.Meters[0]) {
		if window.Used != 301 || u.Exactness != Recovering {
			t.Fatalf("the usage is %+v, want 301 units in all windows, and recovering", u)
		}
	}
}

func TestARestoredLeaseWithoutACostKeepsItsEstimate(t *testing.T) {
	w := newSplitMonth(t)
	one := w.leader(nil)
	open := w.reserve(one, 5000)
	w.now = w.now.Add(time.Second)
	other := w.leader(nil)
	if _, err := other.Renew(open, time.Minute, w.tier, w.now); err != nil {
		t.Fatal(err)
	}
	if released, _, err := other.SettleMeters(open, nil, Meters{{Name: "tokens", Cost: 300}}, w.now); !released {
		t.Fatalf("the lease was not released: %v", err)
	}
	w.merge(one, w.state(one, other), Overlap{})
	if got := w.usage(one).Windows[monthWindow].Used; got != 5000 {
		t.Errorf("the month has %d units, want 5000", got)
	}
}

// The other leader has restarted during the split, so the partition gets none of the leases on its disk.
func TestAReservationOnTheDiskOfTheOtherLeaderIsNotCharged(t *testing.T) {
	w := newSplitMonth(t)
	one := w.leader(nil)
	one.BeginSection(0, 7, nil, w.now)
	w.use(one, 1000)
	other := w.leader(nil)
	other.BeginSection(0, 1, nil, w.now)
	w.reserve(other, 5000)
	w.now = w.now.Add(time.Second)
	restarted := w.leader(nil)
	restarted.Replace(0, w.disk(restarted, other, 1), w.now)
	restarted.BeginSection(0, 2, nil, w.now)
	w.merge(one, w.state(one, w.leader(nil)), Overlap{Diverged: true, Whole: w.state(one, restarted)})
	if u := w.usage(one); u.Windows[monthWindow].Used != 1000 || u.Windows[weekWindow].Used != 1000 || u.Exactness != Recovering {
		t.Errorf("the usage is %+v, want 1000 units, and recovering", u)
	}
}

func TestAReservationIsSettledBetweenTwoBatches(t *testing.T) {
	w := newSplitMonth(t)
	one := w.leader(nil)
	w.use(one, 400)
	other := w.leader(nil)
	open := w.reserve(other, 5000)
	d := w.state(one, other)
	defer d.Release()
	d.SetOverlap(Overlap{})
	for done := false; !done; {
		merged, err := one.Merge(0, d, 1, w.now)
		if done = merged.Done; err != nil {
			t.Fatal(err)
		}
		w.settle(one, open, 100) // only the first release counts
	}
	if u := w.usage(one).Windows; u[monthWindow].Used != 500 || u[weekWindow].Used != 500 {
		t.Errorf("the counts are %d and %d, want 500", u[monthWindow].Used, u[weekWindow].Used)
	}
}

// disk returns the state of a table as a node reads it from its disk.
func (w *splitMonth) disk(to, from *Table, generation uint64) *Decoded {
	d := w.state(to, from)
	d.Close(Version{Generation: generation})
	return d
}

// restart returns a leader that has begun with the disk of another one, some time ago, and has moved since.
func (w *splitMonth) restart(from *Table, generation uint64) *Table {
	w.now = w.now.Add(10 * time.Second)
	table := w.leader(nil)
	table.Replace(0, w.disk(table, from, generation), w.now)
	table.BeginSection(0, 2, nil, w.now)
	w.now = w.now.Add(time.Hour)
	table.Sweep(w.now, 1000) // forgets all leases
	return w.leader(table)
}

func TestALateDiskAndAnOutdatedOne(t *testing.T) {
	for name, test := range map[string]struct {
		before func(w *splitMonth, first *Table) (late *Table)
		want   uint32
	}{
		"the late one has settled a reservation": {func(w *splitMonth, first *Table) *Table {
			open := w.reserve(first, 5000)
			late := w.leader(first)
			w.settle(late, open, 100)
			w.use(late, 700)
			return late
		}, 1200},
		"nobody knows how a reservation has ended": {func(w *splitMonth, first *Table) *Table {
			w.reserve(first, 5000)
			late := w.leader(first)
			w.use(late, 700)
			return late
		}, 1100},
		"they are from the two sides of a split": {func(w *splitMonth, first *Table) *Table {
			late := w.leader(first)
			w.use(first, 900)
			w.use(late, 700)
			return late
		}, 1300},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSplitMonth(t)
			first := w.leader(nil)
			first.BeginSection(0, 1, nil, w.now)
			w.use(first, 400)
			late := test.before(w, first)
			leader := w.restart(first, 1)
			d := w.disk(leader, late, 2)
			defer d.Release()
			d.MarkStored()
			if _, err := leader.Merge(0, d, math.MaxInt, w.now); err != nil {
				t.Fatal(err)
			}
			if got := w.usage(leader).Windows[monthWindow].Used; got != test.want {
				t.Errorf("the month has %d units, want %d", got, test.want)
			}
		})
	}
}

// A node stops during a split, with an open reservation, and comes back after the others have gone on.
func TestADiskThatDoesNotFitIsCompared(t *testing.T) {
	t.Run("the leader remembers the settlement", func(t *testing.T) { compareDiskAfter(t, time.Second) })
	t.Run("it has forgotten", func(t *testing.T) { compareDiskAfter(t, oneDay) })
}

func compareDiskAfter(t *testing.T, absence time.Duration) {
	w := newSplitMonth(t)
	leader := w.leader(nil)
	leader.BeginSection(0, 1, nil, w.now)
	w.use(leader, 400)
	open := w.reserve(leader, 5000)
	stopped := w.leader(leader)
	w.use(stopped, 900)
	w.settle(leader, open, 0)
	w.now = w.now.Add(absence)
	leader.Sweep(w.now, 1000)
	w.use(leader, 3)
	d := w.disk(leader, stopped, 2)
	d.MarkStored()
	w.merge(leader, d, Overlap{Until: forEver, Diverged: true})
	if u := w.usage(leader); u.Windows[monthWindow].Used != 1300 || u.Windows[weekWindow].Used != 1300 || u.Exactness != Recovering {
		t.Errorf("the usage is %+v, want 1300 units in both windows, as recovering", u)
	}
}

// One side of a split began empty. Its disk is added to the other side's counts, unless those have it already.
func TestADiskThatBeganEmptyCountsOnce(t *testing.T) {
	w := newSplitMonth(t)
	leader := w.leader(nil)
	leader.BeginSection(0, 1, nil, w.now)
	w.use(leader, 400)
	cutOff := w.leader(nil)
	cutOff.BeginSection(0, 7, nil, w.now)
	w.use(cutOff, 5000)
	d := w.disk(leader, cutOff, 2)
	d.MarkStored()
	w.merge(leader, d, Overlap{Diverged: true})
	w.use(leader, 1)
	if got := w.usage(leader).Windows[monthWindow].Used; got != 5401 {
		t.Fatalf("the month has %d units, want 5401", got)
	}

	restarted := w.restart(cutOff, 2)
	late := w.disk(restarted, leader, 3)
	if fit := restarted.Sections(0).Fit(late.Sections()); fit != Conflicting {
		t.Errorf("the fit is %d, but the late disk has the hits of the first", fit)
	}
	late.MarkStored()
	w.merge(restarted, late, Overlap{Diverged: true})
	if got := w.usage(restarted).Windows[monthWindow].Used; got != 5401 {
		t.Errorf("after a restart from the outdated disk the month has %d units, want 5401", got)
	}
}

func TestAnOutdatedDiskLeavesCountsExact(t *testing.T) {
	w := newSplitMonth(t)
	first := w.leader(nil)
	first.BeginSection(0, 1, nil, w.now)
	w.use(first, 400)
	last := w.leader(first)
	w.use(last, 3)
	leader := w.restart(last, 2)
	d := w.disk(leader, first, 1)
	d.MarkStored()
	w.merge(leader, d, Overlap{})
	if u := w.usage(leader); u.Windows[monthWindow].Used != 403 || u.Exactness != Exact {
		t.Errorf("the usage is %+v, want exactly 403 units", u)
	}
}

func TestAResetHoldsOnASideThatBeganEmpty(t *testing.T) {
	w := newSplitMonth(t)
	one := w.leader(nil)
	w.use(one, 1000)
	other := w.leader(nil)
	w.reset(other)
	w.use(other, 20)
	w.merge(one, w.state(one, other), Overlap{})
	if got := w.usage(one).Windows[monthWindow].Used; got != 20 {
		t.Errorf("the month has %d units, want 20", got)
	}
}

// A disk has the higher count. The refund of a reservation that it never saw must not lower that.
func TestARefundAfterAMergeTakesOnlyItsOwnUnits(t *testing.T) {
	w := newSplitMonth(t)
	other := w.leader(nil)
	other.BeginSection(0, 1, nil, w.now)
	one := w.leader(nil)
	one.BeginSection(0, 7, nil, w.now)
	w.use(other, 1300)
	open := w.reserve(one, 5000)
	d := w.disk(one, other, 1)
	d.MarkStored()
	w.merge(one, d, Overlap{Until: forEver, Diverged: true})
	w.settle(one, open, 100)
	if u := w.usage(one).Windows; u[monthWindow].Used != 1400 || u[weekWindow].Used != 1400 {
		t.Errorf("the counts are %d and %d, want 1400", u[monthWindow].Used, u[weekWindow].Used)
	}
}
