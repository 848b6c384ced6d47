package limiter

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// reserve asks for units of a key without a slot.
func (b *leaseTest) reserve(key, run string, units Cost) (Grant, LeaseRef) {
	b.t.Helper()
	a := b.acquisition(key, run, MinTTL)
	a.NoSlot, a.Cost = true, &units
	g, ref := b.acquire(a)
	ref.NoSlot = true
	return g, ref
}

// settle releases a lease, and says what it has cost.
func (b *leaseTest) settle(ref LeaseRef, cost Cost) (released, settled bool) {
	b.t.Helper()
	released, settled, err := b.table.SettleMeters(ref, &cost, nil, b.now)
	if err != nil {
		b.t.Fatal(err)
	}
	return released, settled
}

// left returns how many units a key has left.
func (b *leaseTest) left(key string) uint32 {
	return b.table.Check(b.hasher.Key(key), b.tier, 0, b.now).Remaining
}

// A reservation takes units and no slot, also of a tier without runs, and is another lease than a run of the same name.
func TestReservationsTakeNoSlot(t *testing.T) {
	b := newLeaseTest(t, TierSpec{Windows: []Window{{10, time.Minute}}, Concurrent: 1})
	run := b.granted("k", "same", MinTTL)
	g, ref := b.reserve("k", "same", 6)
	if !g.Granted || g.InUse != 1 || g.Decision.Remaining != 4 {
		t.Fatalf("beside a run: %+v", g)
	}
	if again, other := b.reserve("k", "same", 6); !again.Granted || other != ref || b.left("k") != 4 {
		t.Errorf("the same again: %+v, %d are left", again, b.left("k"))
	}
	if g, _ := b.reserve("k", "other", 5); g.Granted || g.Reason != ReasonRateLimited || g.Decision.RetryAfter != time.Minute {
		t.Errorf("with too few units left: %+v", g)
	}
	if !b.release(run, b.now) || b.left("k") != 4 {
		t.Errorf("the run was not released by itself")
	}
	if _, err := b.table.Renew(ref, MinTTL, nil, b.now); err != nil {
		t.Errorf("the reservation ended with the run: %v", err)
	}
	if released, settled := b.settle(ref, 1); !released || !settled || b.left("k") != 9 {
		t.Errorf("released %v, settled %v, %d are left", released, settled, b.left("k"))
	}
	b = newLeaseTest(t, TierSpec{})
	if g, _ := b.reserve("k", "run", 1); !g.Granted || g.InUse != 0 || g.Limit != 0 {
		t.Errorf("of a tier without runs: %+v", g)
	}
}

// Operators see reservations beside runs, with their units. The check of a call over several keys is none, though it has a lease.
func TestReservationsAreListed(t *testing.T) {
	b := newLeaseTest(t, TierSpec{Concurrent: 1})
	b.granted("k", "run", MinTTL)
	b.reserve("k", "reservation", 6)
	check := b.acquisition("k", "", MinTTL)
	check.Run, check.NoSlot, check.Pending, check.Cost = RunHash{1, 1}, true, true, new(Cost(5))
	b.acquire(check)
	key := b.hasher.Key("k")
	state, _ := b.table.Inspect(key, b.now)
	held, more := b.table.Leases(key.Partition, &key.ID, 2, b.now)
	for i, want := range []struct {
		run    string
		noSlot bool
		units  uint32
	}{{"run", false, 0}, {"reservation", true, 6}} {
		if len(state.Leases) != 2 || len(held) != 2 || more {
			t.Fatalf("inspected %+v, listed %+v, and more: %v", state.Leases, held, more)
		}
		for _, l := range []Lease{state.Leases[i], held[i].Lease} {
			if l.RunID != want.run || l.NoSlot != want.noSlot || l.Taken.Units != want.units {
				t.Errorf("lease %d is %+v, want %+v", i, l, want)
			}
		}
	}
	if held, more := b.table.Leases(key.Partition, nil, 1, b.now); len(held) != 1 || !more {
		t.Errorf("at most one: %+v, and more: %v", held, more)
	}
}

// What a run has really cost replaces what it took, once.
func TestSettleCountsTheRealCostOnce(t *testing.T) {
	for _, c := range []struct {
		name         string
		taken        Cost
		real         []Cost // of each release
		after        time.Duration
		settled      bool
		left, second uint32 // units that are left, and a minute after the acquisition
	}{
		{"less", 60, []Cost{25}, time.Second, true, 75, 100},
		{"nothing", 60, []Cost{0}, time.Second, true, 100, 100},
		{"as much", 60, []Cost{60}, time.Second, true, 40, 100},
		{"more", 60, []Cost{70}, 30 * time.Second, true, 30, 90},
		{"more than the limit", 60, []Cost{1000}, 30 * time.Second, true, 0, 0},
		{"no reservation", 0, []Cost{70}, 30 * time.Second, true, 30, 30},
		{"twice", 60, []Cost{25, 0}, time.Second, true, 75, 100},
		{"twice, and more", 60, []Cost{70, 90}, time.Second, true, 30, 90},
		{"after it expired", 60, []Cost{0}, 40 * time.Second, false, 40, 100},
	} {
		b := newLeaseTest(t, TierSpec{Concurrent: 1})
		start := b.now
		a := b.acquisition("k", "run", 35*time.Second)
		if a.Cost = &c.taken; c.taken == 0 {
			a.Cost = nil
		}
		_, ref := b.acquire(a)
		b.now = start.Add(c.after)
		for i, cost := range c.real {
			released, settled := b.settle(ref, cost)
			if released != (i == 0 && c.settled) || settled != (c.settled && cost == c.real[0]) {
				t.Errorf("%s: release %d: released %v, settled %v", c.name, i, released, settled)
			}
		}
		if left := b.left("k"); left != c.left {
			t.Errorf("%s: %d units are left, want %d", c.name, left, c.left)
		}
		if b.now = start.Add(time.Minute); b.left("k") != c.second {
			t.Errorf("%s: %d units are left a minute after the acquisition, want %d", c.name, b.left("k"), c.second)
		}
	}
}

// A release without a cost leaves what was taken, and a cost that comes later changes nothing.
func TestReleaseWithoutACostKeepsTheUnits(t *testing.T) {
	b := newLeaseTest(t, TierSpec{})
	_, ref := b.reserve("k", "run", 60)
	if released, settled, err := b.table.SettleMeters(ref, nil, nil, b.now); !released || settled || err != nil {
		t.Errorf("%v, %v, %v", released, settled, err)
	}
	if released, settled := b.settle(ref, 0); released || settled || b.left("k") != 40 {
		t.Errorf("later: %v, %v, %d are left", released, settled, b.left("k"))
	}
}

// A lease from a node that kept no costs is released, and what it took stays counted.
func TestLeaseWithoutCostIsNotSettled(t *testing.T) {
	b := newLeaseTest(t, TierSpec{Concurrent: 2})
	a := b.acquisition("k", "run", MinTTL)
	b.table.Check(a.Key, a.Tier, 60, b.now)
	addLeaseWithoutCost(b.table, a.Key, Lease{Run: a.Run, Tier: a.Tier.Name(), Nonce: 7, Acquired: b.now, Expiry: b.now.Add(MinTTL)})
	if released, settled := b.settle(LeaseRef{Key: a.Key, Run: a.Run, Nonce: 7}, 0); !released || settled || b.left("k") != 40 {
		t.Errorf("released %v, settled %v, %d are left", released, settled, b.left("k"))
	}
}

// A key cannot have more reservations than runs, as each takes memory until it ends.
func TestReservationsAreBounded(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	b := newLeaseTest(t, TierSpec{Windows: []Window{{MaxLimit, time.Minute}}})
	for i := range MaxConcurrent {
		if g, _ := b.reserve("k", fmt.Sprint(i), 1); !g.Granted {
			t.Fatalf("reservation %d: %+v", i, g)
		}
	}
	if g, _ := b.reserve("k", "one more", 1); g.Granted || g.Reason != ReasonConcurrencyLimited || g.FreesIn != MinTTL {
		t.Errorf("one more: %+v", g)
	}
	if b.now += Instant(MinTTL); b.left("k") != MaxLimit-MaxConcurrent {
		t.Errorf("%d units are left after all have expired", b.left("k"))
	}
	if g, _ := b.reserve("k", "one more", 1); !g.Granted {
		t.Errorf("after these have expired: %+v", g)
	}
}
