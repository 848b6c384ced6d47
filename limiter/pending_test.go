package limiter

import (
	"errors"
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
		{PendingWait - 1, 2, PendingWait, PendingWait},
		{PendingWait, 1, time.Minute - PendingWait, time.Minute - PendingWait},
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
