package limiter

import (
	"encoding/binary"
	"encoding/hex"
	flags "flag"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"
)

var update = flags.Bool("update", false, "write the golden files that are missing")

// A goldenStep changes a partition. kind is that of the first change that it records.
type goldenStep struct {
	name string
	kind byte
	do   func() error
}

// goldenStory changes a partition in every way there is. It returns the changes of each step by its name, and
// the state in the end.
func goldenStory(t *testing.T, table *Table, now Instant) (steps []goldenStep, changes map[string][]byte, state []byte) {
	t.Helper()
	small := goldenTier(t, TierSpec{Name: "small", Windows: []Window{{Limit: 10, Per: time.Minute}}, Concurrent: 3})
	large := goldenTier(t, TierSpec{Name: "large", Windows: []Window{{Limit: 20_000, Per: time.Hour}}, Concurrent: 3})
	key, other := Key{1, Identity{1, 2}}, Key{1, Identity{3, 4}}
	acquire := func(run RunHash) error {
		addLeaseWithoutCost(table, key, Lease{
			Run: run, RunID: "r", TaskID: "t", RequestID: "q", Tier: small.Name(), Nonce: 7, Acquired: now, Expiry: now.Add(10 * time.Minute),
		})
		return nil
	}
	check := func(k Key, tier *Tier) func() error {
		return func() error { table.Check(k, tier, 3, now); return nil }
	}
	elsewhere := sharedTable(t, Config{})
	elsewhere.Permit(1, forEver)
	elsewhere.Check(key, small, 2, now.Add(-time.Second))
	theirs, _ := elsewhere.Snapshot(nil, 1, 0)
	var merged Merged // which Merge has taken
	steps = []goldenStep{
		{"first", changeLargest, check(key, small)},
		{"hit", changeHit, check(key, small)},
		{"largest", changeLargest, check(other, large)},
		{"kept", changeRetention, func() error { table.Check(key, large, 0, now); return nil }},
		{"lease", changeLease, func() error { return acquire(RunHash{5, 6}) }},
		{"second-lease", changeLease, func() error { return acquire(RunHash{8, 9}) }},
		{"released", changeTombstone, func() error {
			_, _, err := table.SettleMeters(LeaseRef{Key: key, Tier: 1, Run: RunHash{8, 9}, Nonce: 7}, nil, nil, now)
			return err
		}},
		{"prolonged", changeExtended, func() error { table.Prolong(1, time.Second, now.Add(-time.Second)); return nil }},
		{"united", changeMerged, func() error {
			d, err := table.Decode(theirs, nil, 0, now)
			if err == nil {
				merged, err = table.Merge(1, d, 1<<30, now)
			}
			return err
		}},
		{"reset", changeReset, func() error { _, err := table.Reset(other, now); return err }},
		{"doubt", changeDoubt, func() error { table.Doubt(1, Recovering, now, true); return nil }},
	}
	changes, state = play(t, table, steps, &now)
	changes["united"] = merged.Batch.Bytes
	return steps, changes, state
}

// addLeaseWithoutCost gives a key that has a history a lease as nodes granted it that kept no costs. Files may still have such leases.
func addLeaseWithoutCost(table *Table, key Key, l Lease) {
	p := &table.partitions[key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLease(key.ID, p.sets.getOrCreate(p.find(key.ID)), l, p.advanceClock(l.Acquired))
}

// play does the steps, a second apart. It returns the changes of each by its name, and the state in the end.
func play(t *testing.T, table *Table, steps []goldenStep, now *Instant) (changes map[string][]byte, state []byte) {
	t.Helper()
	table.Permit(1, forEver)
	table.Record(1, true)
	changes = map[string][]byte{}
	for _, step := range steps {
		if err := step.do(); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		changes[step.name] = table.Take(1).Bytes
		*now = now.Add(time.Second)
	}
	state, _ = table.Snapshot(nil, 1, 0)
	return changes, state
}

// goldenCosts reserves units and settles runs in every way there is. It returns what goldenStory does.
func goldenCosts(t *testing.T, table *Table, now Instant) (steps []goldenStep, changes map[string][]byte, state []byte) {
	t.Helper()
	tier := goldenTier(t, TierSpec{Name: "small", Windows: []Window{{Limit: 100, Per: time.Minute}}, Concurrent: 3})
	key := Key{1, Identity{1, 2}}
	acquire := func(run uint64, cost Cost, noSlot, pending bool) func() error {
		a := &Acquisition{
			Key: key, Tier: tier, Run: RunHash{run, 6}, RunID: "r", TaskID: "t", RequestID: "q", TTL: 10 * time.Minute, Nonce: 7,
			Cost: &cost, NoSlot: noSlot, Pending: pending,
		}
		return func() error { _, err := table.Acquire(a, now); return err }
	}
	settle := func(run uint64, cost Cost, noSlot bool) func() error {
		return func() error {
			_, _, err := table.SettleMeters(LeaseRef{Key: key, Run: RunHash{run, 6}, Nonce: 7, NoSlot: noSlot}, &cost, nil, now)
			return err
		}
	}
	steps = []goldenStep{
		{"costed-first", changeLargest, func() error { table.Check(key, tier, 1, now); return nil }},
		{"costed-lease", changeCostedLease, acquire(1, 20, false, false)},
		{"reservation", changeCostedLease, acquire(2, 10, true, false)},
		{"reservation-pending", changeCostedLease, acquire(3, 5, true, true)},
		{"reservation-renewed", changeCostedLease, func() error {
			_, err := table.Renew(LeaseRef{Key: key, Run: RunHash{2, 6}, Nonce: 7, NoSlot: true}, 10*time.Minute, nil, now)
			return err
		}},
		{"settled-below-amount", changeSettled, settle(1, 8, false)},
		{"settled-above-amount", changeSettled, settle(3, 9, true)},
	}
	changes, state = play(t, table, steps, &now)
	return steps, changes, state
}

func goldenTier(t *testing.T, spec TierSpec) *Tier {
	t.Helper()
	tier, err := NewTier(spec)
	if err != nil {
		t.Fatal(err)
	}
	return tier
}

// firstKind returns the kind of the first change in b, apart from the amount of a tombstone.
func firstKind(b []byte) byte {
	if len(b) == 0 || b[0] != formatChanges {
		return 0
	}
	b = b[1:]
	for range 2 { // the base, and the largest limit
		_, n := binary.Uvarint(b)
		b = b[n:]
	}
	if b[0] == changeSkippable && b[2] == tagAmounts {
		b = b[4+b[3]:] // the kind, the time, the tag, the length and the content
	}
	return b[0]
}

// Nodes of different versions send each other states, changes and lease ids, so what is encoded must keep its
// meaning. A golden file is never rewritten; what is new gets a file of its own, which -update writes.
func TestEncodingIsStable(t *testing.T) {
	const now = Instant(100 * 24 * time.Hour)
	kinds := map[byte]bool{}
	table, costs := sharedTable(t, Config{}), sharedTable(t, Config{})
	for _, story := range []struct {
		name  string // of the file with the state
		table *Table
		play  func(*testing.T, *Table, Instant) ([]goldenStep, map[string][]byte, []byte)
	}{{"state", table, goldenStory}, {"state-amounts", costs, goldenCosts}} {
		steps, changes, state := story.play(t, story.table, now)
		for _, step := range steps {
			if got := firstKind(changes[step.name]); got != step.kind {
				t.Errorf("%s begins with a change of kind %d, want %d", step.name, got, step.kind)
			}
			kinds[step.kind] = true
			changes[step.name] = golden(t, "change-"+step.name, changes[step.name])
		}
		state = golden(t, story.name, state)

		// It is read as it was meant: the state, and the changes one after the other.
		whole, followed := sharedTable(t, Config{}), sharedTable(t, Config{})
		if err := whole.Install(1, state, 0, now); err != nil {
			t.Fatal(err)
		}
		if err := followed.Install(1, emptyState(t), 0, now); err != nil {
			t.Fatal(err)
		}
		for _, step := range steps {
			if err := followed.Apply(1, changes[step.name], 0, now.Add(time.Minute)); err != nil {
				t.Errorf("%s: %v", step.name, err)
			}
		}
		key := Key{1, Identity{1, 2}}
		want, _ := story.table.Inspect(key, now.Add(time.Minute))
		for name, of := range map[string]*Table{"the state": whole, "the changes": followed} {
			if got, ok := of.Inspect(key, now.Add(time.Minute)); !ok || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: by %s the key is\n%+v, want\n%+v", story.name, name, got, want)
			}
		}
		end := func(of *Table) any {
			of.Permit(1, forEver)
			_, settled, err := of.SettleMeters(LeaseRef{Key: key, Run: RunHash{2, 6}, Nonce: 7, NoSlot: true}, new(Cost), nil, now.Add(time.Minute))
			tier := goldenTier(t, TierSpec{Name: "any", Windows: []Window{{Limit: 100, Per: time.Minute}}})
			return []any{settled, err, of.Check(key, tier, 0, now.Add(time.Minute))}
		}
		if a, b, c := end(story.table), end(whole), end(followed); !reflect.DeepEqual(a, b) || !reflect.DeepEqual(a, c) {
			t.Errorf("%s: a reservation ends as %+v, by the state %+v, by the changes %+v", story.name, a, b, c)
		}
	}
	for kind := byte(changeHit); kind < changeSkippable; kind++ { // see extension_test.go for that
		if !kinds[kind] {
			t.Errorf("there is no golden change of kind %d", kind)
		}
	}
	ours, _ := testSealers(t)
	reservation := testRef
	reservation.NoSlot = true
	for name, want := range map[string]LeaseRef{"lease-id": testRef, "reservation-id": reservation} {
		if ref, ok := ours.Open(string(golden(t, name, []byte(ours.Seal(want))))); !ok || ref != want {
			t.Errorf("%s is %+v, %v", name, ref, ok)
		}
	}
}

// golden compares what is encoded now with its golden file, and returns what that holds.
func golden(t *testing.T, name string, got []byte) []byte {
	t.Helper()
	file := filepath.Join("testdata", "golden", name+".hex")
	if _, err := os.Stat(file); *update && os.IsNotExist(err) {
		if err := os.WriteFile(file, []byte(hex.EncodeToString(got)+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(text) != hex.EncodeToString(got)+"\n" {
		t.Errorf("%s is now %x, want %s", name, got, text)
	}
	return readGolden(t, name)
}

// readGolden returns what a golden file holds.
func readGolden(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", "golden", name+".hex"))
	if err != nil {
		t.Fatal(err)
	}
	b, err := hex.DecodeString(string(text[:len(text)-1]))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// emptyState returns the state of a partition in which nothing has happened.
func emptyState(t *testing.T) []byte {
	b, _ := sharedTable(t, Config{}).Snapshot(nil, 1, 0)
	return b
}
