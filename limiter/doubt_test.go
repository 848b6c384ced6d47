package limiter

import (
	"errors"
	"testing"
	"time"
)

// A doubt concerns the decisions of a tier until the tier's longest window has passed since.
func TestDoubtLastsAsLongAsTheWindow(t *testing.T) {
	table := sharedTable(t, Config{})
	table.Permit(0, forEver)
	brief, long := mustTier(t, Window{10, time.Second}), mustTier(t, Window{10, time.Minute})
	since := Instant(time.Hour)
	exactness := func(tier *Tier, after time.Duration) Exactness {
		e := table.Check(Key{}, tier, 1, since.Add(after)).Exactness
		if d, _ := table.Explain(Key{}, tier, 0, since.Add(after)); d.Exactness != e {
			t.Errorf("checked as %d, explained as %d", e, d.Exactness)
		}
		if g, _ := table.Acquire(&Acquisition{Tier: tier}, since.Add(after)); g.Exactness != e {
			t.Errorf("checked as %d, acquired as %d", e, g.Exactness)
		}
		return e
	}
	if e := exactness(brief, 0); e != Exact {
		t.Errorf("without a doubt: %d", e)
	}
	table.Doubt(0, Degraded, since, false)
	table.Doubt(0, Recovering, since.Add(30*time.Second), false)
	table.Doubt(0, Exact, since, false) // says nothing
	for _, c := range []struct {
		tier  *Tier
		after time.Duration
		want  Exactness
	}{
		{brief, time.Second - 1, Degraded}, {long, time.Minute - 1, Degraded}, {brief, time.Minute, Exact}, {long, time.Minute, Recovering},
		{long, 90*time.Second - 1, Recovering}, {long, 90 * time.Second, Exact},
	} {
		table.partitions[0].clock = 0
		if e := exactness(c.tier, c.after); e != c.want {
			t.Errorf("%v after: %d, want %d", c.after, e, c.want)
		}
	}
	table.Sweep(since.Add(CalendarMonth+30*time.Second), 10)
	if table.partitions[0].doubts != nil {
		t.Error("a doubt that is over is kept")
	}
}

// Replace says when the history of a state began with nothing.
func TestReplaceSaysWhenTheHistoryBegan(t *testing.T) {
	table := sharedTable(t, Config{Partitions: 2})
	for _, c := range []struct {
		doubt       Exactness
		since, want Instant
	}{{Recovering, Instant(2 * time.Hour), 0}, {Degraded, Instant(time.Hour), Instant(time.Hour + time.Second)}} {
		table.Doubt(0, c.doubt, c.since, false)
		state, _ := table.Snapshot(nil, 0, 0)
		d, err := table.Decode(state, nil, time.Second, Instant(2*time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		if began := table.Replace(1, d, Instant(2*time.Hour)); began != c.want {
			t.Errorf("after a doubt of kind %d it began at %v, want %v", c.doubt, began, c.want)
		}
	}
}

// What a partition keeps beside its doubts says the same as they do, for every order of two doubts and every window.
func TestVerdictIsThatOfTheDoubts(t *testing.T) {
	tiers := []*Tier{mustTier(t, Window{10, time.Second}), mustTier(t, Window{10, 3 * time.Second}), mustTier(t, Window{10, 5 * time.Second})}
	for i := range 1 << 8 {
		degraded := doubt{Degraded, Instant(i & 3 * int(time.Second)), i&4 != 0, i&64 != 0}
		recovering := doubt{Recovering, Instant(i >> 3 & 3 * int(time.Second)), i&32 != 0, i&128 != 0}
		for _, all := range [][]doubt{{degraded}, {recovering}, {degraded, recovering}, {recovering, degraded}} {
			s := state{lastDoubt: noDoubt}
			for _, d := range all {
				s.addDoubt(d)
			}
			for _, tier := range tiers {
				for now := Instant(3 * time.Second); now < Instant(9*time.Second); now = now.Add(time.Second) {
					want := s.doubts.active(tier.Longest(), now)
					if want.exactness == 0 {
						want.exactness = Exact
					}
					if e, half := s.exactness(tier.Longest(), now); e != want.exactness || half != want.half {
						t.Fatalf("%+v: a window of %v at %v is %v, halved: %v; the doubts say %+v", all, tier.Longest(), now, e, half, want)
					}
				}
			}
		}
	}
}

// While limits are halved, waits are exact, also if they end because the full limits apply again.
func TestHalfLimits(t *testing.T) {
	for _, c := range []struct {
		name             string
		limit            uint32
		used             uint32 // before the doubt
		at               time.Duration
		cost             Cost
		allowed          bool
		remaining        uint32
		reset, wait      time.Duration
		reason           Reason
		half, thenPasses bool
	}{
		{name: "rounded up", limit: 7, cost: 4, allowed: true, remaining: 0, reset: time.Minute},
		{name: "at least one", limit: 1, cost: 1, allowed: true, remaining: 0, reset: time.Minute},
		{name: "beyond the half, within the whole", limit: 10, cost: 6, remaining: 5, wait: time.Minute, reset: time.Minute, reason: ReasonRateLimited},
		{name: "beyond the whole", limit: 10, cost: 11, remaining: 5, reset: time.Minute, reason: ReasonCostExceedsLimit},
		{name: "full until limits are whole", limit: 10, used: 8, at: 30 * time.Second, cost: 2, wait: 30 * time.Second, reset: 30 * time.Second, reason: ReasonRateLimited},
	} {
		table := sharedTable(t, Config{})
		table.Permit(0, forEver)
		tier := mustTier(t, Window{c.limit, time.Minute})
		since := Instant(time.Hour)
		table.Check(Key{}, tier, Cost(c.used), since)
		table.Doubt(0, Degraded, since, true)
		now := since.Add(c.at)
		d := table.Check(Key{}, tier, c.cost, now)
		if d.Allowed != c.allowed || d.Remaining != c.remaining || d.Reset != c.reset || d.RetryAfter != c.wait || d.Reason != c.reason {
			t.Errorf("%s: %+v", c.name, d)
		}
		if c.wait == 0 {
			continue
		}
		if d := table.Check(Key{}, tier, c.cost, now.Add(c.wait-time.Millisecond)); d.Allowed {
			t.Errorf("%s: it passed a millisecond early", c.name)
		}
		if d := table.Check(Key{}, tier, c.cost, now.Add(c.wait)); !d.Allowed {
			t.Errorf("%s: %+v after %v", c.name, d, c.wait)
		}
	}
}

// During a doubt, a renewal brings back a lease that the partition does not know, even beyond the limit, but
// never one that was released.
func TestRenewAdopts(t *testing.T) {
	b := newLeaseTest(t, TierSpec{Concurrent: 1})
	lost := LeaseRef{Key: b.hasher.Key("k"), Run: b.hasher.Run("lost"), Nonce: 7}
	part := lost.Key.Partition
	b.granted("k", "other", MaxTTL)
	renew := func(ref LeaseRef, adopt *Tier) error {
		_, err := b.table.Renew(ref, 30*time.Second, adopt, b.now)
		return err
	}
	if err := renew(lost, b.tier); !errors.Is(err, ErrGone) {
		t.Errorf("without a doubt: %v", err)
	}
	b.table.Doubt(part, Recovering, b.now, false)
	if err := renew(lost, nil); !errors.Is(err, ErrGone) {
		t.Errorf("without a tier: %v", err)
	}
	b.now = b.now.Add(MaxTTL - 10*time.Second)
	b.table.Renew(LeaseRef{}, MinTTL, nil, b.now)
	if err := renew(lost, b.tier); err != nil || b.inUse("k") != 2 {
		t.Fatalf("%v, %d in use", err, b.inUse("k"))
	}
	if g, _ := b.acquire(b.acquisition("k", "more", MinTTL)); g.Granted {
		t.Error("a run was granted over the limit")
	}
	a := b.acquisition("k", "lost", MinTTL)
	a.TaskID = "task"
	if g, ref := b.acquire(a); !g.Granted || ref.Nonce != lost.Nonce || g.ExpiresIn != 30*time.Second {
		t.Errorf("the run of an adopted lease: %+v", g)
	}
	if a.TaskID = "another"; true {
		if _, err := b.table.Acquire(a, b.now); !errors.Is(err, ErrConflict) {
			t.Errorf("then with another task: %v", err)
		}
	}
	if !b.release(lost, b.now) {
		t.Error("not released")
	}
	if err := renew(lost, b.tier); !errors.Is(err, ErrGone) {
		t.Errorf("after its release: %v", err)
	}
	second := LeaseRef{Key: lost.Key, Run: b.hasher.Run("other"), Nonce: 9}
	if err := renew(second, b.tier); !errors.Is(err, ErrGone) {
		t.Errorf("a run that has another lease: %v", err)
	}
	b.now = b.now.Add(10 * time.Second)
	if err := renew(LeaseRef{Key: lost.Key, Run: b.hasher.Run("late"), Nonce: 8}, b.tier); !errors.Is(err, ErrGone) {
		t.Errorf("after the doubt: %v", err)
	}
}

// A copy that takes over gives runs the time back in which nobody could renew their leases.
func TestProlong(t *testing.T) {
	p := newHolderAndCopy(t, nil, 0, nil)
	tier, _ := NewTier(TierSpec{Name: "t", Windows: []Window{{10, time.Minute}}, Concurrent: 1})
	ref := LeaseRef{Nonce: 1}
	p.holder.Acquire(&Acquisition{Tier: tier, TTL: MinTTL, Nonce: 1}, p.now)
	p.follow()
	p.now = p.now.Add(MinTTL + time.Second)
	p.copy.Sweep(p.now, 10)
	p.copy.Prolong(0, MinTTL+time.Second, p.now)
	p.copy.Permit(0, forEver)
	if left, err := p.copy.Renew(ref, MinTTL, nil, p.now); err != nil || left != MinTTL {
		t.Errorf("renewed: %v, %v", left, err)
	}
	held, more := p.copy.Leases(0, nil, 10, p.now)
	if len(held) != 1 || more || held[0].Of != (Identity{}) || held[0].Nonce != 1 || held[0].Tier != "t" {
		t.Errorf("listed are %+v, and more: %v", held, more)
	}
	for _, of := range []*Identity{nil, {}, {1, 1}} {
		known := of == nil || *of == Identity{}
		if held, more := p.copy.Leases(0, of, 0, p.now); len(held) > 0 || more != known {
			t.Errorf("of %v listed are %+v, and more: %v", of, held, more)
		}
	}
	if held, more := p.copy.Leases(0, nil, 10, p.now.Add(MinTTL)); len(held) > 0 || more {
		t.Errorf("listed are %+v, and more: %v", held, more)
	}
}

// Inspect returns the newest entries of a history and the live leases. Reset forgets the history only.
func TestInspectAndReset(t *testing.T) {
	b := newLeaseTest(t, TierSpec{Concurrent: 2, Windows: []Window{{5000, time.Minute}}})
	key := b.hasher.Key("k")
	if _, ok := b.table.Inspect(key, b.now); ok {
		t.Error("an unknown key was found")
	}
	if found, err := b.table.Reset(key, b.now); found || err != nil {
		t.Errorf("reset of an unknown key: %v, %v", found, err)
	}
	b.granted("k", "live", MaxTTL)
	b.release(b.granted("k", "done", MinTTL), b.now)
	for i := range MaxInspected + 10 {
		b.now = b.now.Add(2 * time.Millisecond)
		b.table.Check(key, b.tier, Cost(1+i%2), b.now)
	}
	ks, ok := b.table.Inspect(key, b.now)
	if !ok || len(ks.History) != MaxInspected || ks.History[MaxInspected-1] != (Entry{b.now, 2}) || ks.History[0].Units != 1 ||
		ks.Horizon != time.Minute || len(ks.Leases) != 1 || ks.Leases[0].RunID != "live" || ks.Tombstones != 0 {
		t.Errorf("%v, %d entries, %v, %+v, %d tombstones", ok, len(ks.History), ks.Horizon, ks.Leases, ks.Tombstones)
	}
	if found, err := b.table.Reset(key, b.now); !found || err != nil {
		t.Errorf("reset: %v, %v", found, err)
	}
	if d := b.table.Check(key, b.tier, 0, b.now); d.Remaining != 5000 || b.inUse("k") != 1 {
		t.Errorf("after a reset %d remain, %d runs", d.Remaining, b.inUse("k"))
	}
}

// Of a history that is too long, Inspect returns as many ticks as it may, each with all its units, though a
// tick may take two cells.
func TestInspectReturnsTheNewestTicks(t *testing.T) {
	b := newLeaseTest(t, TierSpec{Windows: []Window{{5000, time.Minute}}})
	key := b.hasher.Key("k")
	for hits := range 3000 {
		if hits%2 == 0 {
			b.now = b.now.Add(time.Millisecond)
		}
		b.table.Check(key, b.tier, 1, b.now)
	}
	ks, _ := b.table.Inspect(key, b.now)
	if n := len(ks.History); n != MaxInspected {
		t.Fatalf("%d entries of %d are returned, want %d", n, 1500, MaxInspected)
	}
	for i, e := range ks.History {
		if want := (Entry{b.now.Add(time.Duration(i+1-MaxInspected) * time.Millisecond), 2}); e != want {
			t.Fatalf("entry %d is %v, want %v", i, e, want)
		}
	}
}

// A change of a partition that was idle has the present instant. With an older one its holder would think
// that the copies are late, and stop deciding.
func TestChangesOfIdlePartitionsAreRecordedAsOfNow(t *testing.T) {
	const now = Instant(time.Minute)
	for name, record := range map[string]func(*Table){
		"prolonged": func(table *Table) { table.Prolong(0, time.Second, now) },
		"doubt":     func(table *Table) { table.Doubt(0, Recovering, now, false) },
	} {
		table, err := NewTable(Config{Partitions: 1, MaxKeys: 10})
		if err != nil {
			t.Fatal(err)
		}
		table.Record(0, true)
		record(table)
		if c := table.Take(0); c.Last != 1 || c.Since != now {
			t.Errorf("%s: %+v, want one change, decided at %v", name, c, now)
		}
	}
}
