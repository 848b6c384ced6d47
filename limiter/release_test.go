package limiter

import (
	"errors"
	"testing"
	"time"
)

// A lease that was lost in a crash stays released once its run has released it: a renewal that was under way
// does not bring it back.
func TestALostLeaseStaysReleased(t *testing.T) {
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{Limit: 10, Per: time.Minute}}, Concurrent: 2})
	if err != nil {
		t.Fatal(err)
	}
	ref := LeaseRef{Key: Key{ID: Identity{1, 2}}, Run: RunHash{3, 4}, Nonce: 5}
	now := Instant(MaxPer)
	for _, c := range []struct {
		name    string
		doubt   bool
		release bool
		taken   bool
	}{
		{"in doubt a renewal takes a lease up", true, false, true},
		{"not after its release", true, true, false},
		{"nor where nothing can be lost", false, false, false},
	} {
		table := sharedTable(t, Config{})
		table.Permit(0, forEver)
		if c.doubt {
			table.Doubt(0, Recovering, now, false)
		}
		if c.release {
			if released, _, err := table.SettleMeters(ref, nil, nil, now); released || err != nil {
				t.Errorf("%s: %v %v", c.name, released, err)
			}
		}
		_, err := table.Renew(ref, time.Minute, tier, now.Add(time.Second))
		if taken := err == nil; taken != c.taken || !taken && !errors.Is(err, ErrGone) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// A lease that was released after a crash stays released, also when its run has had another lease since, and that has
// ended: both at the holder and at a copy that takes over.
func TestReleasedLeaseStaysReleasedAfterTheNextOfItsRun(t *testing.T) {
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{Limit: 10, Per: time.Minute}}, Concurrent: 2})
	if err != nil {
		t.Fatal(err)
	}
	key, now := Key{ID: Identity{1, 2}}, Instant(MaxPer)
	holder, follower := sharedTable(t, Config{}), sharedTable(t, Config{})
	acquire := func(nonce uint64) LeaseRef {
		g, err := holder.Acquire(&Acquisition{Key: key, Tier: tier, TTL: MinTTL, Nonce: nonce}, now)
		if err != nil || !g.Granted {
			t.Fatal(g, err)
		}
		return LeaseRef{Key: key, Nonce: g.Nonce}
	}
	holder.Permit(0, forEver)
	holder.Record(0, true)
	holder.SetEpoch(0, 1)
	first := acquire(1)
	holder.SetEpoch(0, 2)
	holder.Doubt(0, Recovering, now, false)
	if ok, _, err := holder.SettleMeters(first, nil, nil, now); !ok || err != nil {
		t.Fatal(ok, err)
	}
	second := acquire(2)
	if err := follower.Apply(0, holder.Take(0).Bytes, 0, now); err != nil {
		t.Fatal(err)
	}
	follower.SetEpoch(0, 2)
	follower.Permit(0, forEver)
	if ok, _, err := holder.SettleMeters(second, nil, nil, now); !ok || err != nil {
		t.Fatal(ok, err)
	}
	next := sharedTable(t, Config{})
	state, _ := holder.Snapshot(nil, 0, 0)
	if err := next.Install(0, state, 0, now); err != nil {
		t.Fatal(err)
	}
	next.SetEpoch(0, 2)
	next.Permit(0, forEver)
	now = now.Add(MinTTL / 2)
	for name, table := range map[string]*Table{"the holder": holder, "a copy": follower, "the next holder": next} {
		if _, err := table.Renew(first, MinTTL, tier, now); !errors.Is(err, ErrGone) {
			t.Errorf("%s renewed a lease that was released: %v", name, err)
		}
	}
}

// A lease that was released before a crash stays released, also when its run had another one, which has expired: at a copy
// that takes over, whether it got the changes or a state that has them.
func TestReleasedLeaseStaysReleasedAfterACrash(t *testing.T) {
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{Limit: 10, Per: time.Minute}}, Concurrent: 2})
	if err != nil {
		t.Fatal(err)
	}
	key, now := Key{ID: Identity{1, 2}}, Instant(MaxPer)
	holder, follower, late := sharedTable(t, Config{}), sharedTable(t, Config{}), sharedTable(t, Config{})
	holder.Permit(0, forEver)
	holder.Record(0, true)
	holder.SetEpoch(0, 1)
	var refs []LeaseRef
	for nonce := range uint64(3) {
		g, err := holder.Acquire(&Acquisition{Key: key, Tier: tier, TTL: time.Minute - time.Duration(nonce)*20*time.Second, Nonce: nonce}, now)
		if err != nil || !g.Granted {
			t.Fatal(g, err)
		}
		refs = append(refs, LeaseRef{Key: key, Nonce: g.Nonce})
		if nonce < 2 {
			released(holder, refs[nonce], now)
		}
	}
	now = now.Add(30 * time.Second) // the third has expired, and the others would not have
	if err := follower.Apply(0, holder.Take(0).Bytes, 0, now); err != nil {
		t.Fatal(err)
	}
	holder.Sweep(now, 1000)
	state, _ := holder.Snapshot(nil, 0, 0)
	if err := late.Install(0, state, 0, now); err != nil {
		t.Fatal(err)
	}
	for name, table := range map[string]*Table{"changes": follower, "a state": late} {
		table.SetEpoch(0, 2)
		table.Permit(0, forEver)
		table.Doubt(0, Recovering, now, false)
		table.Sweep(now, 1000)
		for i, ref := range refs[:2] {
			if _, err := table.Renew(ref, MinTTL, tier, now); !errors.Is(err, ErrGone) {
				t.Errorf("a copy from %s renewed lease %d, which was released: %v", name, i, err)
			}
		}
	}
}
