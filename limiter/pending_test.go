package limiter

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// Who is denied only because of a call over several keys that is not decided yet is told to come back within 250 ms. Others, and
// later ones, are told the whole wait. What is given back is free again, and a retry of the call gets it.
func TestPendingLeases(t *testing.T) {
	b := newLeaseTest(t, TierSpec{Windows: []Window{{3, time.Minute}}, Concurrent: 1})
	key := b.hasher.Key("k")
	b.table.Check(key, b.tier, 1, b.now)
	a := b.acquisition("k", "run", time.Minute)
	a.Pending, a.Cost = true, new(Cost(2))
	if g, _ := b.acquire(a); !g.Granted {
		t.Fatalf("%+v", g)
	}
	other := b.acquisition("k", "other", time.Minute)
	for _, test := range []struct {
		after        time.Duration
		cost         Cost
		retry, frees time.Duration
	}{
		{0, 1, PendingWait, PendingWait},
		{0, 3, time.Minute, PendingWait},
		{maxUndecided - 1, 2, PendingWait, PendingWait},
		{maxUndecided, 1, time.Minute - maxUndecided, time.Minute - maxUndecided},
	} {
		now := b.now.Add(test.after)
		if d := b.table.Check(key, b.tier, test.cost, now); d.Allowed || d.RetryAfter.Round(time.Millisecond) != test.retry || d.Reset != d.RetryAfter {
			t.Errorf("after %v, cost %d: %+v, want a wait of %v", test.after, test.cost, d, test.retry)
		}
		if g, err := b.table.Acquire(other, now); err != nil || g.Granted || g.FreesIn != test.frees {
			t.Errorf("after %v: %+v, %v, want a slot in %v", test.after, g, err, test.frees)
		}
	}
	ref := LeaseRef{Key: key, Run: a.Run, Nonce: a.Nonce}
	for _, want := range []bool{true, false} {
		if released, settled, err := b.table.SettleMeters(ref, new(Cost(0)), nil, b.now); released != want || !settled && want || err != nil {
			t.Errorf("given back: %v, %v, %v, want %v", released, settled, err, want)
		}
	}
	if d := b.table.Check(key, b.tier, 0, b.now); d.Remaining != 2 {
		t.Errorf("%d units are left, want 2", d.Remaining)
	}
	a.Pending = false
	if _, err := b.table.Acquire(a, b.now); !errors.Is(err, ErrGone) {
		t.Errorf("a retry for this key alone: %v", err)
	}
	all := []Acquisition{*a, *b.acquisition("another key", "run", time.Minute)}
	all[0].Peek = true
	if g, _ := b.table.AcquireAll(all, b.now); !g[0].Granted {
		t.Errorf("a retry that this table decides for all keys: %+v", g)
	}
	a.Pending = true
	if g, _ := b.acquire(a); !g.Granted || g.Decision.Remaining != 0 {
		t.Errorf("the retry got %+v", g)
	}
	if d := b.table.Check(key, b.tier, 3, b.now); d.RetryAfter.Round(time.Millisecond) != time.Minute {
		t.Errorf("a cost that would not fit without the retry either: %+v, want the whole wait", d)
	}
	a.Pending = false
	if g, _ := b.acquire(a); !g.Granted {
		t.Errorf("the same run got %+v", g)
	}
	if g, err := b.table.Acquire(other, b.now); err != nil || g.FreesIn != time.Minute {
		t.Errorf("a lease that somebody counts on is pending: %+v, %v", g, err)
	}
}

func TestOnlyLeasesThatMayComeBackShortenWaits(t *testing.T) {
	for name, test := range map[string]struct {
		last, kept  bool
		retry, full time.Duration
	}{
		"pending":        {retry: PendingWait, full: time.Hour},
		"kept":           {kept: true, retry: time.Hour},
		"of last holder": {last: true, retry: time.Hour},
	} {
		b := newLeaseTest(t, TierSpec{
			Windows: []Window{{1, time.Minute}}, Concurrent: 1, Meters: []MeterSpec{{Name: "tokens", Windows: []Window{{5, time.Hour}}}},
		})
		a := b.acquisition("k", "run", time.Minute)
		a.Pending, a.Last, a.Cost, a.Meters = true, test.last, new(Cost(1)), &Meters{{Name: "tokens", Cost: 5}}
		if g, _ := b.acquire(a); !g.Granted {
			t.Fatalf("%s: %+v", name, g)
		}
		if test.kept {
			b.table.Keep(KeptLease{Key: a.Key, Run: a.Run, Meters: []string{"tokens"}})
		}
		d := b.table.CheckMeters(KeyCheck{Key: a.Key, Tier: b.tier, Cost: 1}, Meters{{Name: "tokens", Cost: 1}}, b.now)
		if d.RetryAfter.Truncate(PendingWait) != test.retry || d.FullRetryAfter.Truncate(PendingWait) != test.full {
			t.Errorf("%s: waits of %v and %v, want %v and %v", name, d.RetryAfter, d.FullRetryAfter, test.retry, test.full)
		}
	}
}

// takePending takes one unit of the key k for a call that another node may still deny.
func (b *leaseTest) takePending() LeaseRef {
	b.t.Helper()
	a := b.acquisition("k", fmt.Sprint(b.random.Uint64()), time.Minute)
	a.Pending, a.NoSlot, a.Cost = true, true, new(Cost(1))
	g, ref := b.acquire(a)
	if !g.Granted {
		b.t.Fatalf("denied: %+v", g)
	}
	ref.NoSlot = true
	return ref
}

func (b *leaseTest) keep(ref LeaseRef) {
	b.table.Keep(KeptLease{Key: ref.Key, Run: ref.Run, NoSlot: true})
}

// wantDenial requires that a check and an acquisition of the key k are denied, provisionally or not.
func (b *leaseTest) wantDenial(cost Cost, provisional bool) {
	b.t.Helper()
	g, _ := b.reserve("k", "probe", cost)
	for _, d := range []Decision{b.table.Check(b.hasher.Key("k"), b.tier, cost, b.now), g.Decision} {
		if d.Reason != ReasonRateLimited || d.IsProvisional() != provisional || provisional && d.RetryAfter != min(d.FullRetryAfter, PendingWait) {
			b.t.Fatalf("got %+v, want a denial with provisional = %t", d, provisional)
		}
	}
}

// bucketOfEight refills a unit in 200 ms, which is less than PendingWait.
func bucketOfEight() TierSpec {
	rate := Rate{5, time.Second}
	return TierSpec{Windows: []Window{rate.Bucket(8)}, Kind: Kind{Refill: rate}}
}

func TestDenialsByUndecidedLeasesAreProvisional(t *testing.T) {
	for name, c := range map[string]struct {
		spec  TierSpec
		cost  Cost
		after time.Duration
	}{
		"a short wait":      {bucketOfEight(), 1, 0},
		"a fixed window":    {TierSpec{Windows: []Window{{8, time.Hour}}, Kind: Kind{Fixed: true}}, 1, 0},
		"a slow other node": {TierSpec{Windows: []Window{{8, time.Hour}}}, 1, 600 * time.Millisecond},
		"many leases":       {TierSpec{Windows: []Window{{200, time.Hour}}}, 150, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newLeaseTest(t, c.spec)
			b.now = b.now.Add(20 * time.Minute)
			b.table.SetWallClock(b.now, time.Date(2026, 6, 17, 9, 20, 0, 0, time.UTC))
			var taken []LeaseRef
			for range c.spec.Windows[0].Limit {
				taken = append(taken, b.takePending())
			}
			b.now = b.now.Add(c.after)
			b.wantDenial(c.cost, true)
			for _, ref := range taken {
				b.keep(ref)
			}
			b.wantDenial(c.cost, false)
		})
	}
}

func TestAMetersShortDenialIsProvisional(t *testing.T) {
	bucket := bucketOfEight()
	b := newLeaseTest(t, TierSpec{Meters: []MeterSpec{{Name: "m", Windows: bucket.Windows}}, MeterKinds: map[string]Kind{"m": bucket.Kind}})
	a := b.acquisition("k", "run", time.Minute)
	a.Pending, a.NoSlot, a.Cost, a.Meters = true, true, new(Cost(1)), &Meters{{Name: "m", Cost: 8}}
	b.acquire(a)
	d := b.table.CheckMeters(KeyCheck{Key: a.Key, Tier: b.tier, Cost: 1}, Meters{{Name: "m", Cost: 1}}, b.now)
	if d.RetryAfter != 200*time.Millisecond || d.FullRetryAfter != d.RetryAfter {
		t.Errorf("got %+v, want a provisional wait of 200 ms", d)
	}
}

// The key takes each unit as soon as there is one, so every denial finds an undecided lease in its way.
func TestAKeyWithAlwaysUndecidedLeasesGetsFinalDenials(t *testing.T) {
	for _, kept := range []bool{true, false} {
		b := newLeaseTest(t, bucketOfEight())
		b.table.Check(b.hasher.Key("k"), b.tier, 7, b.now)
		first := b.takePending()
		b.wantDenial(1, true)

		b.now = b.now.Add(200 * time.Millisecond)
		b.takePending()
		b.wantDenial(1, true)
		if kept {
			b.keep(first)
		} else {
			b.settle(first, 0)
			b.takePending()
		}
		b.wantDenial(1, !kept)

		b.now = b.now.Add(200 * time.Millisecond) // the first denial is too old to prove anything
		b.takePending()
		b.wantDenial(1, true)
	}
}
