package limiter

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testrand"
)

// A quotaWorld is a storedWorld whose keys have a sliding window, a day and a month, and a meter with a
// month. It knows what a node that never stopped would count. All of it happens on one day.
type quotaWorld struct {
	*storedWorld
	used [][quotaCounts]uint32 // by key
}

// The counts of a key in a quotaWorld.
const (
	slidingCount = iota
	dailyCount
	monthlyCount
	tokenCount
	quotaCounts
)

func newQuotaWorld(t *testing.T, r *rand.Rand, keys int, limit uint32) *quotaWorld {
	w := &quotaWorld{newStoredWorld(t, r, limit), make([][quotaCounts]uint32, keys)}
	month := Window{limit, CalendarMonth}
	w.tier = goldenTier(t, TierSpec{
		Name: "t", Windows: []Window{{limit, MaxPer}, {limit, CalendarDay}, month}, Meters: []MeterSpec{{"tokens", []Window{month}}},
	})
	return w
}

func quotaKey(n int) Key {
	return Key{ID: IdentityOf(uint64(n+1)*0xd1b54a32d192ed03, uint64(n)*0x9e3779b97f4a7c15)}
}

func (w *quotaWorld) pass(d time.Duration) { w.now = w.now.Add(d) }

func (w *quotaWorld) admit(k int, units uint32) {
	w.t.Helper()
	if v := w.holder.CheckMeters(KeyCheck{Key: quotaKey(k), Tier: w.tier, Cost: Cost(units)}, tokens(Cost(units)), w.now); !v.Allowed {
		w.t.Fatalf("key %d is denied: %+v", k, v)
	}
	for count := range quotaCounts {
		w.used[k][count] += units
	}
}

func (w *quotaWorld) set(k, count int, used uint32) {
	w.t.Helper()
	u := UsageUpdate{Key: quotaKey(k), Per: CalendarMonth, RenewsOn: 1, Used: used}
	switch count {
	case dailyCount:
		u.Per = CalendarDay
	case tokenCount:
		u.Key = u.Key.Meter("tokens")
	}
	if _, err := w.holder.SetUsage(u, w.now); err != nil {
		w.t.Fatal(err)
	}
	w.used[k][count] = used
}

// work admits units, sets counts and resets keys at random.
func (w *quotaWorld) work() {
	for range w.rand.IntN(8) {
		w.pass(time.Duration(w.rand.IntN(2) * w.rand.IntN(int(time.Second))))
		switch k, op := w.rand.IntN(len(w.used)), w.rand.IntN(12); {
		case op == 0:
			if _, err := w.holder.Reset(quotaKey(k), w.now); err != nil {
				w.t.Fatal(err)
			}
			clear(w.used[k][:tokenCount])
		case op < 5:
			w.set(k, dailyCount+w.rand.IntN(3), uint32(max(w.rand.IntN(30)-10, 0)))
		default:
			w.admit(k, uint32(1+w.rand.IntN(5)))
		}
	}
}

func (w *quotaWorld) check() {
	w.t.Helper()
	w.replicate()
	for name, table := range map[string]*Table{"holder": w.holder, "copy": w.copy} {
		for k, want := range w.used {
			u, err := table.Usage(UsageQuery{Key: quotaKey(k), Tier: w.tier}, w.now)
			if err != nil {
				w.t.Fatal(err)
			}
			if got := [...]uint32{u.Windows[0].Used, u.Windows[1].Used, u.Windows[2].Used, u.Meters[0][0].Used}; got != want {
				w.t.Fatalf("the %s counts %v for key %d, want %v", name, got, k, want)
			}
		}
		if got, want := table.marks.Load(), len(table.partitions[0].marks.byCount); got != int64(want) {
			w.t.Fatalf("the %s counts %d marks, and has %d", name, got, want)
		}
	}
}

const wholeMerge = 1 << 30 // batches

// This is TestStoredStatesAddUpInAnyOrder with counts that are set lower, higher and to 0.
func TestSetCountsSurviveDisksInAnyOrder(t *testing.T) {
	shorttest.Skip(t)
	r := testrand.New(t)
	for range 10 * few(30) {
		w := newQuotaWorld(t, r, 2, []uint32{5000, MaxLimit}[r.IntN(2)])
		var disks []*diskImage
		anyDisk := func() *diskImage { return disks[r.IntN(len(disks))] }
		for restarts := r.IntN(4); ; restarts-- {
			for range 1 + r.IntN(3) {
				w.work()
				if len(disks) > 0 && r.IntN(2) == 0 {
					w.offer(anyDisk(), []int{wholeMerge, wholeMerge, 3}[r.IntN(3)])
				}
				if r.IntN(3) == 0 {
					w.failover()
				}
				disks = append(disks, w.save())
			}
			if restarts < 0 {
				break
			}
			w.begin([]*diskImage{nil, anyDisk(), anyDisk()}[r.IntN(3)])
		}
		for _, i := range append(r.Perm(len(disks)), r.IntN(len(disks))) {
			w.offer(disks[i], wholeMerge)
		}
		w.check()
	}
}

func TestALargeImportSurvivesAnOlderDisk(t *testing.T) {
	for name, olderStartsFirst := range map[string]bool{"the older disk is first": true, "the older disk is late": false} {
		t.Run(name, func(t *testing.T) {
			w := newQuotaWorld(t, testrand.New(t), maxResets+100, 5000)
			for k := range w.used {
				w.admit(k, 900)
			}
			older := w.save()
			if olderStartsFirst {
				w.begin(older)
			} else {
				w.begin(nil)
			}
			for k := range w.used {
				w.set(k, monthlyCount, uint32(k%3*500))
			}
			first, late := older, w.save()
			if !olderStartsFirst {
				first, late = late, first
			}
			w.begin(first)
			w.offer(late, wholeMerge)
			w.check()
		})
	}
}

// reserve acquires a reservation of the key's windows and of its meter.
func (w *quotaWorld) reserve(k int, units Cost) LeaseRef {
	w.t.Helper()
	g, err := w.holder.Acquire(&Acquisition{
		Key: quotaKey(k), Tier: w.tier, TTL: MaxTTL, Nonce: 1, Cost: &units, NoSlot: true, Meters: new(tokens(units)),
	}, w.now)
	if !g.Granted {
		w.t.Fatal(g, err)
	}
	return LeaseRef{Key: quotaKey(k), Nonce: g.Nonce, NoSlot: true}
}

func TestARunFromBeforeASetOnAnotherDisk(t *testing.T) {
	for _, c := range []struct{ set, cost, want uint32 }{{200, 1, 200}, {200, 130, 230}, {0, 130, 30}} {
		for _, leaseIsLate := range []bool{false, true} {
			w := newQuotaWorld(t, testrand.New(t), 1, 5000)
			ref := w.reserve(0, 100)
			older := w.save()
			if w.pass(time.Second); leaseIsLate {
				w.begin(nil)
			}
			w.set(0, monthlyCount, c.set)
			w.set(0, tokenCount, c.set)
			if leaseIsLate {
				w.offer(older, wholeMerge)
			} else {
				newer := w.save()
				w.begin(older)
				w.offer(newer, wholeMerge)
			}
			w.failover()
			if released, _, err := w.holder.SettleMeters(ref, new(Cost(c.cost)), tokens(Cost(c.cost)), w.now); !released {
				t.Fatal(err)
			}
			others := c.cost
			if leaseIsLate { // a merged lease returns nothing
				others = max(others, 100)
			}
			w.used[0] = [...]uint32{others, others, c.want, c.want}
			w.check()
		}
	}
}

// A node that was cut off has a higher generation than the holder that set the count without it.
func TestTheOtherSideOfASplitKeepsNoOldCount(t *testing.T) {
	w := newQuotaWorld(t, testrand.New(t), 1, 5000)
	w.admit(0, 900)
	cutOff := w.save()
	cutOff.version.Generation = 99
	w.pass(time.Second)
	w.set(0, monthlyCount, 200)
	w.begin(w.save())
	w.offer(cutOff, wholeMerge)
	w.check()
}

// Release 0.3.0 drops marks, but has the new count and goes on from there.
func TestAVersionThatLostItsMarkKeepsItsHits(t *testing.T) {
	w := newQuotaWorld(t, testrand.New(t), 1, 5000)
	w.admit(0, 900)
	w.pass(time.Second)
	w.set(0, monthlyCount, 200)
	older := w.save()
	w.holder.partitions[0].marks.release()
	w.pass(time.Second)
	w.admit(0, 7)
	newer := w.save()
	newer.version.Generation = 99
	w.begin(older)
	w.offer(newer, wholeMerge)
	w.check()
}

// The holder died before its copy had the count. Its disk also has a section that the others lack.
func TestAMarkThatNeverReachedTheCopyErasesNothing(t *testing.T) {
	w := newQuotaWorld(t, testrand.New(t), 2, 5000)
	w.admit(1, 3)
	older := w.save()
	w.admit(1, 4)
	newer := w.save()
	w.begin(older)
	w.admit(0, 900)
	copied := w.save()
	w.offer(newer, wholeMerge)
	w.set(0, monthlyCount, 200)
	holders := w.save()
	copied.version.Generation = 99
	w.begin(copied)
	w.offer(holders, wholeMerge)
	w.used[0][monthlyCount] = 900
	w.check()
}

func TestTheExcessOfARunCountsAfterASetTo0(t *testing.T) {
	for _, tierIsGone := range []bool{false, true} {
		w := newQuotaWorld(t, testrand.New(t), 1, 50_000)
		if !tierIsGone {
			w.holder.tier = func(string) *Tier { return w.tier }
		}
		ref := w.reserve(0, 1000)
		w.set(0, tokenCount, 0)
		if _, settled, err := w.holder.SettleMeters(ref, nil, tokens(9000), w.now); !settled {
			t.Fatal(err)
		}
		w.used[0] = [...]uint32{1000, 1000, 1000, 8000}
		w.check()
	}
}

func TestTheExcessOfARunStaysOutOfTheNextMonth(t *testing.T) {
	for _, setBefore := range []bool{false, true} {
		for _, setAfter := range [][]uint32{nil, {0}, {3}, {5, 3}} {
			r := newCalendarRig(t, Config{}, "2027-03-31 23:59:00")
			r.table.tier = func(string) *Tier { return r.tier }
			ref := r.reserve(2)
			if setBefore {
				r.set(4)
			}
			r.until("2027-04-01 00:01:00")
			r.take(1)
			want := uint32(1)
			for _, want = range setAfter {
				r.set(want)
			}
			r.settle(ref, 9)
			r.want(want, "2027-05-01")
		}
	}
}

func TestSettlementDoesNotReviveASetMonthThatWasReset(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-10")
	r.table.tier = func(string) *Tier { return r.tier }
	ref := r.reserve(1)
	r.set(0)
	if _, err := r.table.Reset(r.key, r.now); err != nil {
		t.Fatal(err)
	}
	r.settle(ref, 5)
	r.tier = r.tier.RenewingOn(17)
	r.want(0, "2027-03-17")
}

func TestMarksAreLimitedAndExpire(t *testing.T) {
	r := newCalendarRig(t, Config{MaxKeys: 2}, "2027-03-10")
	setTo0 := func(k int) error {
		_, err := r.table.SetUsage(UsageUpdate{Key: quotaKey(k), Per: CalendarMonth, RenewsOn: 1}, r.now)
		return err
	}
	if err := errors.Join(setTo0(0), setTo0(1), setTo0(0)); err != nil {
		t.Fatal(err)
	}
	r.now = r.now.Add(monthLifetime - time.Hour)
	if r.table.Sweep(r.now, 1000); !errors.Is(setTo0(2), ErrTableFull) {
		t.Error("the table has more marks than MaxKeys")
	}
	r.now = r.now.Add(time.Hour)
	if r.table.Sweep(r.now, 1000); setTo0(2) != nil || r.table.marks.Load() != 1 {
		t.Errorf("%d marks are left, want only the new one", r.table.marks.Load())
	}
	if r.table.Clear(0); r.table.marks.Load() != 0 {
		t.Errorf("an empty table counts %d marks", r.table.marks.Load())
	}
}

func TestTheFormatOfMarks(t *testing.T) {
	inOneGoroutine(t)
	table := sharedTable(t, Config{})
	table.Permit(0, forEver)
	table.Record(0, true)
	for k, per := range []time.Duration{CalendarDay, CalendarMonth} {
		if _, err := table.SetUsage(UsageUpdate{Key: quotaKey(k), Per: per, RenewsOn: 17}, extendedAt); err != nil {
			t.Fatal(err)
		}
	}
	want := table.partitions[0].marks.list()
	sortMarks(want)
	snapshot, _ := table.Snapshot(nil, 0, 0)
	for name, tt := range map[string]struct {
		load  load
		bytes []byte
	}{"state-marks": {install, snapshot}, "change-marks": {apply, table.Take(0).Bytes}} {
		other, b := sharedTable(t, Config{}), golden(t, name, tt.bytes)
		if err := tt.load(other, b, 0); err != nil {
			t.Fatal(err)
		}
		got := other.partitions[0].marks.list()
		if sortMarks(got); len(got) != 2 || !slices.Equal(got, want) {
			t.Errorf("%s has the marks %v, want %v", name, got, want)
		}
		short := slices.Clone(b)
		short[slices.Index(short, 25)]-- // the length of the first mark
		if checkLoad(t, tt.load, short, 0) == nil {
			t.Errorf("%s: a mark that ends too early was accepted", name)
		}
	}
}

func TestASetEmptiesAMonthThatOnlyTheCopyStillHas(t *testing.T) {
	r, replica := newCalendarRig(t, Config{}, "2027-03-10"), newCalendarRig(t, Config{}, "2027-03-10").table
	r.table.Record(0, true)
	r.take(6)
	r.until("2027-04-01")
	r.take(1)
	r.table.Sweep(r.now, 1000)
	r.tier = r.tier.RenewingOn(17)
	if _, err := r.table.SetUsage(UsageUpdate{Key: r.key, Per: CalendarMonth, RenewsOn: 17, Used: 2, Realign: true}, r.now); err != nil {
		t.Fatal(err)
	}
	if err := replica.Apply(0, r.table.Take(0).Bytes, 0, r.now); err != nil {
		t.Fatal(err)
	}
	r.table = replica
	r.want(2, "2027-04-17")
}
