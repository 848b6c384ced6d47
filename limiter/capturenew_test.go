package limiter

import (
	"slices"
	"testing"
	"time"
)

// What was there before since is left out, unless it was renewed or released later, also if the state has moved to
// other nodes meanwhile.
func TestCaptureNewLeavesOutWhatCameWithTheState(t *testing.T) {
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{Limit: 10, Per: time.Minute}}, Concurrent: 10})
	if err != nil {
		t.Fatal(err)
	}
	now, key := Instant(MaxPer), Key{ID: Identity{1, 2}}
	since := now.Add(time.Second) // when the state came from a disk
	acquire := func(table *Table, run uint64) LeaseRef {
		t.Helper()
		ref := LeaseRef{Key: key, Run: RunHash{run, 0}}
		g, err := table.Acquire(&Acquisition{Key: key, Tier: tier, Run: ref.Run, TTL: time.Minute, Nonce: run}, now)
		if err != nil || !g.Granted {
			t.Fatal(g, err)
		}
		ref.Nonce = g.Nonce
		return ref
	}
	install := func(state *Capture, _ uint64) *Table {
		t.Helper()
		to := sharedTable(t, Config{})
		if err := to.Install(0, state.AppendTo(nil), 0, now); err != nil {
			t.Fatal(err)
		}
		to.Permit(0, forEver)
		return to
	}
	before := sharedTable(t, Config{})
	before.Permit(0, forEver)
	var refs []LeaseRef
	for run := range uint64(4) {
		refs = append(refs, acquire(before, run))
	}
	released(before, refs[0], now)
	now = since.Add(time.Second)

	table := install(before.Capture(0, Scope{}))
	acquire(table, 4)
	table = install(table.Capture(0, Scope{Restored: since}))
	if _, err := table.Renew(refs[1], time.Second, nil, now); err != nil { // it lives longer anyway
		t.Fatal(err)
	}
	released(table, refs[2], now)
	for range 2 {
		table = install(table.Capture(0, Scope{Restored: since}))
	}
	acquire(table, 5)
	c, _ := table.Capture(0, Scope{Since: since, OnlyNew: true})
	other := sharedTable(t, Config{})
	if err := other.Install(0, c.AppendTo(nil), 0, now); err != nil {
		t.Fatal(err)
	}
	state, _ := other.Inspect(key, now)
	var runs []uint64
	for _, l := range state.Leases {
		runs = append(runs, l.Run.hi)
	}
	if slices.Sort(runs); !slices.Equal(runs, []uint64{1, 4, 5}) || state.Tombstones != 1 {
		t.Errorf("it has the leases of runs %v and %d releases, want those of 1, 4 and 5 and one release", runs, state.Tombstones)
	}
}

// A copy learns of the first renewal after the state came, also if the lease does not live longer by it: the copy may become
// the holder, and then knows that the run was there.
func TestCopiesLearnOfTheFirstRenewal(t *testing.T) {
	now, tier, from, to := Instant(MaxPer), mustTier(t, Window{10, time.Minute}), sharedTable(t, Config{}), sharedTable(t, Config{})
	a := &Acquisition{Tier: tier, Run: RunHash{1, 2}, TTL: time.Minute, NoSlot: true, Cost: new(Cost)}
	*a.Cost = 1
	from.Permit(0, forEver)
	g, err := from.Acquire(a, now)
	if err != nil || !g.Granted {
		t.Fatal(g, err)
	}
	state, _ := from.Snapshot(nil, 0, 0)
	if err := to.Install(0, state, 0, now); err != nil {
		t.Fatal(err)
	}
	to.Permit(0, forEver)
	to.Record(0, true)
	for _, want := range []uint64{1, 0} {
		if _, err := to.Renew(LeaseRef{Run: a.Run, Nonce: g.Nonce, NoSlot: true}, time.Second, nil, now); err != nil {
			t.Fatal(err)
		}
		if c := to.Take(0); c.Last != want {
			t.Errorf("the last change is %d, want %d", c.Last, want)
		}
	}
}
