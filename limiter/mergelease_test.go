package limiter

import (
	"testing"
	"time"
)

// A takeover is a partition whose holder was paused, so that another node took it over from a copy. Both tables
// began with the same leases.
type takeover struct {
	t             *testing.T
	tier          *Tier
	former, later *Table
	now           Instant
}

// newTakeover returns a takeover of a partition in which run 1 has a lease for ttl, and that lease.
func newTakeover(t *testing.T, ttl time.Duration) (*takeover, LeaseRef) {
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{Limit: 100, Per: time.Minute}}, Concurrent: 2})
	if err != nil {
		t.Fatal(err)
	}
	o := &takeover{t: t, tier: tier, former: sharedTable(t, Config{}), later: sharedTable(t, Config{}), now: Instant(MaxPer)}
	o.former.SetEpoch(0, 1)
	o.former.Permit(0, forEver)
	ref := o.acquire(o.former, 1, ttl)
	state, _ := o.former.Snapshot(nil, 0, 0)
	if err := o.later.Install(0, state, 0, o.now); err != nil {
		t.Fatal(err)
	}
	o.former.Record(0, true)
	o.later.SetEpoch(0, 2)
	o.later.Permit(0, forEver)
	o.later.Doubt(0, Recovering, o.now, false)
	return o, ref
}

// acquire returns a lease of run 1, which must have none at the given holder.
func (o *takeover) acquire(at *Table, nonce uint64, ttl time.Duration) LeaseRef {
	o.t.Helper()
	ref := LeaseRef{Key: Key{ID: Identity{1, 2}}, Run: RunHash{1, 1}}
	g, err := at.Acquire(&Acquisition{Key: ref.Key, Tier: o.tier, Run: ref.Run, TTL: ttl, Nonce: nonce}, o.now)
	if err != nil || !g.Granted {
		o.t.Fatal(g, err)
	}
	ref.Nonce = g.Nonce
	return ref
}

// merge has the later holder merge what the former one decided since the takeover.
func (o *takeover) merge() {
	o.t.Helper()
	if err := o.later.MergePieces(0, []Piece{{Bytes: o.former.Take(0).Bytes}}, 0, o.now); err != nil {
		o.t.Fatal(err)
	}
}

// renewInVain has the former holder renew a lease for a minute. Nobody gets its answer.
func (o *takeover) renewInVain(ref LeaseRef) {
	o.t.Helper()
	if _, err := o.former.Renew(ref, time.Minute, nil, o.now); err != nil {
		o.t.Fatal(err)
	}
}

// release releases a lease at the later holder.
func (o *takeover) release(ref LeaseRef) {
	o.t.Helper()
	if !released(o.later, ref, o.now) {
		o.t.Fatal("the lease was not live")
	}
}

// A lease that was released after a takeover stays released when the former holder's last renewal of it arrives, even
// if its tombstone has expired by then.
func TestMergeBringsNoReleasedLeaseBack(t *testing.T) {
	o, ref := newTakeover(t, MinTTL)
	o.renewInVain(ref)
	o.release(ref)
	o.now = o.now.Add(2 * MinTTL)
	o.later.Sweep(o.now, 1000)
	o.merge()
	if ks, _ := o.later.Inspect(ref.Key, o.now); len(ks.Leases) != 0 {
		t.Errorf("it is live again: %+v", ks.Leases)
	}
}

// The same if the lease had expired at the later holder before its release.
func TestMergeBringsNoLeaseBackThatWasReleasedLate(t *testing.T) {
	o, ref := newTakeover(t, MinTTL)
	o.renewInVain(ref)
	o.now = o.now.Add(2 * MinTTL)
	if released(o.later, ref, o.now) {
		t.Fatal("the lease was live")
	}
	o.merge()
	if ks, _ := o.later.Inspect(ref.Key, o.now); len(ks.Leases) != 0 {
		t.Errorf("it is live again: %+v", ks.Leases)
	}
}

// What a former holder knew of a run does not end the lease that the run acquired after the takeover, however long the
// earlier lease would have lived.
func TestMergeKeepsTheLeaseSinceTheTakeover(t *testing.T) {
	for name, former := range map[string]func(*takeover, LeaseRef){
		"renewed there": (*takeover).renewInVain,
		"released there": func(o *takeover, ref LeaseRef) {
			o.renewInVain(ref)
			released(o.former, ref, o.now)
		},
	} {
		o, ref := newTakeover(t, MinTTL)
		former(o, ref)
		o.release(ref)
		next := o.acquire(o.later, 2, MinTTL)
		o.merge()
		if _, err := o.later.Renew(next, MinTTL, nil, o.now); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A released lease stays released if its partition moves while nobody decides, and leases last longer by that time.
func TestProlongBringsNoReleasedLeaseBack(t *testing.T) {
	o, ref := newTakeover(t, time.Minute)
	o.release(ref)
	o.release(o.acquire(o.later, 2, MinTTL))
	o.now = o.now.Add(2 * MinTTL)
	o.later.Sweep(o.now, 1000)
	state, _ := o.later.Snapshot(nil, 0, 0)
	next := sharedTable(t, Config{})
	if err := next.Install(0, state, 0, o.now); err != nil {
		t.Fatal(err)
	}
	next.Prolong(0, time.Second, o.now)
	if ks, _ := next.Inspect(ref.Key, o.now); len(ks.Leases) != 0 {
		t.Errorf("it is live again: %+v", ks.Leases)
	}
}
