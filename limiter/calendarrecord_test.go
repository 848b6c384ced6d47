package limiter

import (
	"math/rand/v2"
	"testing"
	"time"
)

// monthWorld begins on 1 December 1970, as instant 0 is the start of that year.
func monthWorld(t *testing.T) *storedWorld {
	w := newStoredWorld(t, rand.New(rand.NewPCG(1, 2)), 5000)
	w.tier, w.now = mustTier(t, Window{5000, CalendarMonth}), Instant(334*oneDay+time.Minute)
	return w
}

func TestLateDiskOnTheThirtyFirstLosesNothing(t *testing.T) {
	w := monthWorld(t)
	w.admit(0, 100)
	w.now = w.now.Add(6 * time.Hour)
	w.begin(w.save()) // a restart on the 1st
	w.now = Instant(364*oneDay - time.Hour)
	w.admit(0, 7)
	older := w.save()
	w.admit(0, 1)
	newer := w.save()
	w.begin(older)
	w.now = w.now.Add(2 * time.Hour)
	w.admit(0, 2)
	w.offer(newer, 1000)
	w.want(110)
}

func TestLateDiskOnTheThirtyFirstCountsNothingTwice(t *testing.T) {
	w := monthWorld(t)
	w.admit(0, 100)
	w.now = w.now.Add(6 * time.Hour)
	first := w.save()
	w.begin(first)
	w.now = Instant(364*oneDay + time.Hour)
	w.admit(0, 7)
	second := w.save()
	w.begin(first)
	w.offer(second, 1000)
	w.want(107)
}

// One side of a split has a month's first units. The other began without them on the 31st, so the merged
// record would span more than a snapshot may.
func TestMergedMonthStaysReadable(t *testing.T) {
	one, other := newCalendarRig(t, Config{}, "2027-03-01"), newCalendarRig(t, Config{}, "2027-03-01")
	one.take(3)
	one.until("2027-03-31 23:00:00")
	other.until("2027-03-31 23:00:00")
	other.table.Record(0, true)
	other.take(4)
	mergeAll(t, one.table, []Piece{take(other.table)}, one.now)
	snapshot, _ := one.table.Snapshot(nil, 0, 0)
	if err := other.table.Install(0, snapshot, 0, other.now); err != nil {
		t.Fatal(err)
	}
	other.want(7, "2027-04-01")
}

func TestRunOfAMonthStaysReadable(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-01")
	ref := r.reserve(3)
	r.table.Prolong(0, MaxPer, r.now)
	r.table.Prolong(0, oneDay, r.now)
	r.until("2027-03-31 23:00:00")
	r.settle(ref, 8)
	snapshot, _ := r.table.Snapshot(nil, 0, 0)
	if err := r.table.Install(0, snapshot, 0, r.now); err != nil {
		t.Fatal(err)
	}
	r.want(8, "2027-04-01")
}
