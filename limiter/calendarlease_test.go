package limiter

import (
	"testing"
	"time"
)

func TestSettlementStaysInItsPeriod(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-31 23:59:59")
	less, more := r.reserve(5), r.reserve(5)
	r.until("2027-04-01")
	r.take(8)
	r.settle(less, 0)
	r.settle(more, 100)
	r.want(8, "2027-05-01")
}

func TestSettlementAfterAResetReturnsNothing(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-05")
	r.table.Record(0, true)
	ref := r.reserve(6)
	r.until("2027-03-05 00:01:00")
	r.table.Sweep(r.now, 1000) // only the month still counts the units
	if found, err := r.table.Reset(r.key, r.now); !found || err != nil {
		t.Fatalf("found %v, %v", found, err)
	}
	r.take(4)
	r.settle(ref, 0)
	r.want(4, "2027-04-01")

	changes := r.table.Take(0)
	r.table = newCalendarRig(t, Config{}, "2027-03-05").table
	if err := r.table.Apply(0, changes.Bytes, 0, r.now); err != nil {
		t.Fatal(err)
	}
	r.want(4, "2027-04-01")
}

func TestAdoptedLeaseDoesNotMoveTheRenewalDay(t *testing.T) {
	for _, before := range []Cost{0, 2} {
		r := newCalendarRig(t, Config{}, "2027-03-10")
		shared := r.tier
		r.table.tier = func(string) *Tier { return shared }
		if r.tier = shared.RenewingOn(17); before > 0 {
			r.take(before)
		}
		lost := LeaseRef{Key: r.key, Run: RunHash{7, 0}, Nonce: Epoch(1).stamp(7), NoSlot: true}
		r.table.SetEpoch(0, 2)
		r.table.Doubt(0, Recovering, r.now, false)
		if _, err := r.table.Renew(lost, MaxTTL, shared, r.now); err != nil {
			t.Fatal(err)
		}
		r.settle(lost, 6)
		r.until("2027-03-16")
		r.want(uint32(4*before), "2027-03-17") // with the lease's 6, if the month had begun
	}
}

func TestPendingCheckIsGivenBackToItsMonth(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-10")
	pending := &PendingCheck{Run: RunHash{1, 1}, Nonce: 5}
	r.table.CheckAll([]KeyCheck{{Key: r.key, Tier: r.tier, Cost: 10, Pending: pending}}, r.now)
	if d := r.table.Check(r.key, r.tier, 1, r.now); d.RetryAfter != PendingWait || d.ResetDate != 0 {
		t.Errorf("while the units may come back: %+v", d)
	}
	r.now = r.now.Add(100 * time.Millisecond)
	r.settle(LeaseRef{Key: r.key, Run: pending.Run, Nonce: pending.Nonce, NoSlot: true}, 0)
	r.want(0, "2027-04-01")
}

func TestMeterAddedDuringARunHasTheRenewalDay(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-10")
	r.tier = r.tier.RenewingOn(17)
	ref := r.reserve(1)
	next, err := NewTier(TierSpec{Name: r.tier.Name(), Windows: r.tier.Windows(), Meters: []MeterSpec{{Name: "tokens", Windows: []Window{{100, CalendarMonth}}}}})
	if err != nil {
		t.Fatal(err)
	}
	r.table.tier = func(ref string) *Tier { _, day := CutRenewalDay(ref); return next.RenewingOn(day) }
	if _, settled, err := r.table.SettleMeters(ref, nil, tokens(5), r.now); err != nil || !settled {
		t.Fatal(settled, err)
	}
	r.key, r.tier = r.key.Meter("tokens"), next.RenewingOn(17).Meter("tokens")
	r.want(5, "2027-03-17")
}

func TestSettlementDoesNotReviveAMonthThatWasReset(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-10")
	ref := r.reserve(1)
	r.until("2027-03-10 00:00:05")
	r.tier = r.tier.RenewingOn(17)
	if _, err := r.table.Reset(r.key, r.now); err != nil {
		t.Fatal(err)
	}
	r.take(1)
	r.want(1, "2027-03-17")
	r.settle(ref, 2)
	r.want(2, "2027-03-17")
}

// Gateways let a request reserve all that is left only if Reserved is 0.
func TestClockThatIsBehindKnowsWhatIsReserved(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-04-01 00:00:01")
	tier := goldenTier(t, TierSpec{Name: "plan", Windows: r.tier.Windows(), Meters: []MeterSpec{{"tokens", r.tier.Windows()}}})
	if g, err := r.table.Acquire(&Acquisition{Key: r.key, Tier: tier, TTL: MaxTTL, NoSlot: true, Meters: new(tokens(8))}, r.now); !g.Granted {
		t.Fatal(g, err)
	}
	r.jumpTo("2027-03-31 23:59:55")
	meters := tokens(5)
	if r.table.CheckMeters(KeyCheck{Key: r.key, Tier: tier}, meters, r.now); meters[0].Reserved != 8 {
		t.Errorf("%+v", meters[0])
	}
}

func TestLeaseWithoutUnitsDoesNotPutOffTheRenewal(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-09-01")
	r.tier = goldenTier(t, TierSpec{Name: "plan", Windows: r.tier.Windows(), Concurrent: 1})
	g, err := r.table.Acquire(&Acquisition{Key: r.key, Tier: r.tier, TTL: MaxTTL}, r.now)
	if !g.Granted {
		t.Fatal(g, err)
	}
	r.tier = r.tier.RenewingOn(30)
	r.take(1)
	r.settle(LeaseRef{Key: r.key, Nonce: g.Nonce}, 5)
	r.want(6, "2027-09-30")
}
