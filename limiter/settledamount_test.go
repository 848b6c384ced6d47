package limiter

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"
)

// A report is what a release says that its run has used. The name "" stands for the cost.
type report map[string]Cost

// release releases the lease in table, and reports whether that says settled.
func (r *meteredRun) release(table *Table, amounts report) bool {
	r.Helper()
	var cost *Cost
	var used Meters
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		if name == "" {
			cost = new(amounts[name])
		} else {
			used = append(used, Meter{Name: name, Cost: amounts[name]})
		}
	}
	_, settled, err := table.SettleMeters(r.ref, cost, used, r.now)
	r.must(err)
	return settled
}

// successors returns the run's table, and one for each way in which its state can move.
func (r *meteredRun) successors() map[string]*Table {
	r.Helper()
	all := map[string]*Table{"holder": r.table}
	for _, name := range []string{"snapshot", "changes", "merged snapshot", "merged changes", "copy of a merge"} {
		all[name] = r.newTable()
	}
	snapshot, changes := r.snapshot(), r.table.Take(0).Bytes
	r.must(all["snapshot"].Install(0, snapshot, 0, r.now))
	r.must(all["changes"].Apply(0, changes, 0, r.now))
	r.must(all["merged snapshot"].MergePieces(0, []Piece{{Bytes: snapshot}}, 0, r.now))
	all["merged changes"].Record(0, true)
	r.must(all["merged changes"].MergePieces(0, []Piece{{Bytes: changes}}, 0, r.now, all["copy of a merge"]))
	return all
}

// reserve acquires a run with a cost of 20 that reserves 100 tokens, and no searches.
func reserve(t *testing.T) *meteredRun {
	r := newRun(t, meteredTier(t, false))
	a := &Acquisition{Key: meteredKey, Tier: r.tier, RunID: "r", TTL: time.Minute, Nonce: 7, Cost: new(Cost(20)), Meters: new(tokens(100))}
	g, err := r.table.Acquire(a, r.now)
	r.must(err)
	r.ref = LeaseRef{Key: meteredKey, Nonce: g.Nonce}
	return r
}

// wouldDeny starts a run that its shadow tier would have denied.
func wouldDeny(t *testing.T) *meteredRun {
	r := newRun(t, meteredTier(t, true))
	r.table.CheckMeters(KeyCheck{Key: meteredKey, Tier: r.tier}, tokens(1000), r.now)
	r.acquire(tokens(100))
	return r
}

// adopted starts a run whose lease was lost, and restored by a renewal.
func adopted(t *testing.T) *meteredRun {
	r := reserve(t)
	r.loseLease(r.tier)
	r.table.Record(0, true)
	return r
}

func TestARepeatedReleaseConfirmsOnlyWhatCounts(t *testing.T) {
	for name, tt := range map[string]struct {
		start       func(*testing.T) *meteredRun
		first       report
		same, other []report
	}{
		"a refund":           {reserve, report{"": 5}, nil, []report{{"": 7}, {"": 0}, {"": 20}}},
		"nothing":            {reserve, report{"": 0}, nil, []report{{"": 1}}},
		"the estimate":       {reserve, report{"": 20}, nil, []report{{"": 19}, {"": 21}}},
		"above the estimate": {reserve, report{"": 30}, nil, []report{{"": 40}, {"": 20}, {"": 10}}},
		"the largest cost":   {reserve, report{"": MaxCost}, nil, []report{{"": MaxCost - 1}, {"": 0}}},
		"a cost after meters": {
			reserve, report{"tokens": 50}, []report{{"": 20}}, []report{{"": 7}, {"": 7, "tokens": 50}},
		},
		"a reserved meter": {
			reserve, report{"": 5, "tokens": 500},
			[]report{{"": 5}, {"tokens": 500}, {"tokens": 500, "search": 0}},
			[]report{{"tokens": 700}, {"tokens": 0}, {"": 5, "tokens": 100}, {"search": 1}},
		},
		"a meter that wasn't reserved": {
			reserve, report{"tokens": 50, "search": 500},
			[]report{{"search": 500}, {"tokens": 50}},
			[]report{{"search": 700}, {"search": 0}, {"tokens": 50, "search": 700}},
		},
		"none of a meter that wasn't reserved": {reserve, report{"search": 0}, nil, []report{{"search": 1}}},
		"meters without a limit": {
			reserve, report{"tokens": 50, "audio": 3, "video": 4},
			[]report{{"audio": 3}, {"tokens": 50, "video": 4}},
			[]report{{"audio": 3, "search": 1}},
		},
		"a dry run": {
			wouldDeny, report{"": 5, "tokens": 500, "search": 2},
			[]report{{"tokens": 500}, {"search": 2}},
			[]report{{"": 7}, {"tokens": 700}},
		},
		"an adopted lease": {
			adopted, report{"": 5, "tokens": 500, "search": 0},
			[]report{{"tokens": 500}},
			[]report{{"": 7}, {"tokens": 700}, {"tokens": 0}, {"search": 1}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := tt.start(t)
			if !r.release(r.table, tt.first) {
				t.Fatal("the first release is not settled")
			}
			for way, table := range r.successors() {
				for _, amounts := range tt.other {
					if r.release(table, amounts) {
						t.Errorf("%s: %v is settled after %v", way, amounts, tt.first)
					}
				}
				for _, amounts := range append(tt.same, tt.first) {
					if !r.release(table, amounts) {
						t.Errorf("%s: %v is not settled after %v", way, amounts, tt.first)
					}
				}
			}
		})
	}
}

// Callers take a marked meter to mean that the cost counts.
func TestARepeatedReleaseMarksMetersOnlyIfItsCostCounts(t *testing.T) {
	r := reserve(t)
	r.release(r.table, report{"": 5, "tokens": 500, "search": 2})
	for cost, wantMark := range map[Cost]bool{5: true, 7: false} {
		used := Meters{{Name: "tokens", Cost: 700}, {Name: "search", Cost: 2}}
		_, settled, err := r.table.SettleMeters(r.ref, &cost, used, r.now)
		if settled || err != nil || (used[0].Exactness == Degraded) != wantMark || used[1].Exactness == Degraded {
			t.Errorf("cost %d: settled is %v, error %v, meters %+v", cost, settled, err, used)
		}
	}
}

// The key has one tombstone that came with a snapshot, which OnlyNew leaves out, and a later one.
func TestAmountsStayWithTheirTombstonesInAPartialSnapshot(t *testing.T) {
	r := reserve(t)
	r.release(r.table, report{"": 5})
	r.table = r.successors()["snapshot"]
	restored := r.now
	r.now = r.now.Add(time.Second)
	g, err := r.table.Acquire(&Acquisition{Key: meteredKey, Tier: r.tier, Run: RunHash{1, 1}, TTL: time.Minute, Nonce: 8}, r.now)
	r.must(err)
	r.ref = LeaseRef{Key: meteredKey, Run: RunHash{1, 1}, Nonce: g.Nonce}
	r.release(r.table, report{"": 7})
	for _, scope := range []Scope{{}, {Restored: restored}, {Since: restored, OnlyNew: true}} {
		capture, _ := r.table.Capture(0, scope)
		next := r.newTable()
		r.must(next.Install(0, capture.AppendTo(nil), 0, r.now))
		if r.release(next, report{"": 5}) || !r.release(next, report{"": 7}) {
			t.Errorf("%+v: the amount is not 7", scope)
		}
	}
}

func TestReservedMetersLeaveOneTombstoneEach(t *testing.T) {
	r := newRun(t, meteredTier(t, false))
	r.acquire(Meters{{Name: "tokens", Cost: 100}, {Name: "search", Cost: 1}})
	r.release(r.table, report{"": 5, "tokens": 500, "search": 2, "unlimited": 3})
	for _, k := range []Key{meteredKey, meteredKey.Meter("tokens"), meteredKey.Meter("search")} {
		if state, _ := r.table.Inspect(k, r.now); state.Tombstones != 1 {
			t.Errorf("%v has %d tombstones", k, state.Tombstones)
		}
	}
}

// Release 0.5.0 wrote the same bytes, but without the records that it skips.
func TestSettlementsWithoutAmounts(t *testing.T) {
	const now = Instant(100 * 24 * time.Hour)
	for _, tt := range []struct {
		older, newer string // golden files
		record       []byte
		run          uint64
		load         func(*Table, PartitionID, []byte, time.Duration, Instant) error
	}{
		{"state-costs", "state-amounts", []byte{snapSkippable, tagAmounts, 2, 9, 10}, 1, (*Table).Install},
		{"change-settled-below", "change-settled-below-amount", []byte{changeSkippable, 0, tagAmounts, 1, 9}, 1, (*Table).Apply},
		{"change-settled-above", "change-settled-above-amount", []byte{changeSkippable, 0, tagAmounts, 1, 10}, 3, (*Table).Apply},
	} {
		older, newer := readGolden(t, tt.older), readGolden(t, tt.newer)
		if !bytes.Equal(bytes.Replace(newer, tt.record, nil, 1), older) {
			t.Errorf("%s is not %s with the record %x", tt.newer, tt.older, tt.record)
		}
		ref := LeaseRef{Key: Key{1, Identity{1, 2}}, Run: RunHash{tt.run, 6}, Nonce: 7, NoSlot: tt.run == 3}
		for name, b := range map[string][]byte{tt.older: older, tt.newer: newer} {
			table := sharedTable(t, Config{})
			if err := tt.load(table, 1, b, 0, now); err != nil {
				t.Fatal(err)
			}
			table.Permit(1, forEver)
			if _, settled, err := table.SettleMeters(ref, new(Cost(77)), nil, now.Add(time.Minute)); settled != (name == tt.older) || err != nil {
				t.Errorf("%s: with another cost, settled is %v; error %v", name, settled, err)
			}
		}
	}
}

func TestInvalidAmountsAreRejected(t *testing.T) {
	const now = Instant(100 * 24 * time.Hour)
	valid := readGolden(t, "change-settled-below-amount")
	for _, field := range []string{"\x01\x80", "\x05\x80\x80\x80\x80\x04"} {
		damaged := bytes.Replace(valid, []byte{tagAmounts, 1, 9}, append([]byte{tagAmounts}, field...), 1)
		if sharedTable(t, Config{}).Apply(1, damaged, 0, now) == nil {
			t.Errorf("%q was accepted", field)
		}
	}
}
