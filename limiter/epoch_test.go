package limiter

import (
	"errors"
	"testing"
	"time"
)

// After a crash a late renewal brings back only a lease that may have been lost: none that the new holder
// knew or granted, even after the partition has moved on to another node.
func TestOnlyLostLeasesComeBack(t *testing.T) {
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{Limit: 100, Per: time.Minute}}, Concurrent: 100})
	if err != nil {
		t.Fatal(err)
	}
	const before, after Epoch = 7, 8
	now, key := Instant(MaxPer), Key{ID: Identity{1, 2}}
	holder := func(epoch Epoch) *Table {
		table := sharedTable(t, Config{})
		table.SetEpoch(0, epoch)
		table.Permit(0, forEver)
		return table
	}
	acquire := func(table *Table, run uint64, ttl time.Duration) LeaseRef {
		g, err := table.Acquire(&Acquisition{Key: key, Tier: tier, Run: RunHash{run, 0}, TTL: ttl, Nonce: run}, now)
		if err != nil || !g.Granted {
			t.Fatal(g, err)
		}
		return LeaseRef{Key: key, Run: RunHash{run, 0}, Nonce: g.Nonce}
	}
	move := func(from *Table, epoch Epoch) *Table {
		state, _ := from.Snapshot(nil, 0, 0)
		to := holder(epoch)
		if err := to.Install(0, state, 0, now); err != nil {
			t.Fatal(err)
		}
		to.SetEpoch(0, epoch)
		return to
	}

	first := holder(before)
	known := acquire(first, 1, MinTTL)
	released := acquire(first, 2, MinTTL)
	again := acquire(first, 3, MinTTL)
	second := move(first, after)
	lost, lostToo := acquire(first, 4, MinTTL), acquire(first, 5, MinTTL)
	second.Doubt(0, Recovering, now, false)
	own := acquire(second, 6, MinTTL)
	if ok, _, err := second.SettleMeters(released, nil, nil, now); !ok || err != nil {
		t.Fatal(ok, err)
	}
	now = now.Add(2 * MinTTL)
	if _, err := second.Renew(lost, MinTTL, tier, now); err != nil {
		t.Errorf("a lease that was lost with the crash: %v", err)
	}
	acquire(second, 3, MinTTL)
	now = now.Add(2 * MinTTL)
	third := move(second, after)
	for name, table := range map[string]*Table{"the new holder": second, "the next": third} {
		for what, ref := range map[string]LeaseRef{
			"that it knew": known, "that was released": released, "that it granted": own, "that it took up again": lost,
			"whose run has had another since": again,
		} {
			if _, err := table.Renew(ref, MinTTL, tier, now); !errors.Is(err, ErrGone) {
				t.Errorf("%s renewed a lease %s after its end: %v", name, what, err)
			}
		}
	}
	if _, err := third.Renew(lostToo, MinTTL, tier, now); err != nil {
		t.Errorf("a lost lease, at the next holder: %v", err)
	}
	now = now.Add(MaxTTL)
	third.Sweep(now, 1000)
	if n := third.Keys(); n != 0 {
		t.Errorf("%d keys are left when nothing can be lost any more", n)
	}
}

// A retry is recognized in every epoch, while its lease lives and after the release.
func TestRetryInAnotherEpoch(t *testing.T) {
	b := newLeaseTest(t, TierSpec{Concurrent: 2})
	a := b.acquisition("k", "run", MinTTL)
	b.table.SetEpoch(a.Key.Partition, 1)
	_, first := b.acquire(a)
	b.table.SetEpoch(a.Key.Partition, 2)
	if _, again := b.acquire(a); again != first || !SameAttempt(again.Nonce, a.Nonce) {
		t.Errorf("a retry got %+v, want %+v", again, first)
	}
	if g, _ := b.acquire(b.acquisition("k", "run", MinTTL)); g.Nonce != first.Nonce || SameAttempt(g.Nonce, b.random.Uint64()) {
		t.Errorf("another request got %+v", g)
	}
	b.release(first, b.now)
	if g, err := b.table.Acquire(a, b.now); !errors.Is(err, ErrGone) {
		t.Errorf("a retry after the release: %+v, %v", g, err)
	}
}
