package limiter

import (
	"slices"
	"strconv"
	"testing"
	"time"
	"unsafe"
)

// A meteredRun is one run of meteredKey in a table whose policy can change.
type meteredRun struct {
	*testing.T
	table  *Table
	tier   *Tier // that granted the lease
	policy *Tier // what the table finds for any ref; may be nil
	ref    LeaseRef
	now    Instant

	pending bool   // see Acquisition.Pending
	changes []byte // all that repeat has taken from the table
}

// startRun acquires a lease for 10 s that reserves 100 tokens, and names search with a cost of 0.
func startRun(t *testing.T) *meteredRun {
	r := newRun(t, meteredTier(t, false))
	r.acquire(Meters{{Name: "tokens", Cost: 100}, {Name: "search"}})
	return r
}

// newRun returns a run that has not been acquired yet.
func newRun(t *testing.T, tier *Tier) *meteredRun {
	r := &meteredRun{T: t, tier: tier, policy: tier, now: Instant(time.Hour)}
	r.table = r.newTable()
	r.table.Record(0, true)
	return r
}

func (r *meteredRun) newTable() *Table {
	return meteredTable(r, Config{MaxKeys: 10, Tier: func(string) *Tier { return r.policy }})
}

func (r *meteredRun) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *meteredRun) acquire(meters Meters) {
	a := &Acquisition{Key: meteredKey, Tier: r.tier, RunID: "r", RequestID: "req", TTL: 10 * time.Second, Nonce: 7, Meters: &meters, Pending: r.pending}
	g, err := r.table.Acquire(a, r.now)
	r.must(err)
	r.ref = LeaseRef{Key: meteredKey, Nonce: g.Nonce}
}

// renew keeps the lease alive for twice its TTL.
func (r *meteredRun) renew() {
	for range 4 {
		r.now = r.now.Add(5 * time.Second)
		_, err := r.table.Renew(r.ref, 10*time.Second, nil, r.now)
		r.must(err)
	}
}

func (r *meteredRun) snapshot() []byte {
	b, _ := r.table.Snapshot(nil, 0, 0)
	return b
}

// editLease changes the stored lease in place.
func (r *meteredRun) editLease(edit func(*Lease)) {
	_, list, l := r.table.partitions[0].findLease(r.ref, r.now)
	edited := l.granted
	edit(&edited)
	list.replaceGranted(l, edited)
}

// loseLease replaces the table with an empty one, which adopts the lease with the given tier.
func (r *meteredRun) loseLease(tier *Tier) {
	r.table = r.newTable()
	r.table.Doubt(0, Recovering, r.now, false)
	_, err := r.table.Renew(r.ref, 10*time.Second, tier, r.now)
	r.must(err)
}

// settle releases the lease twice, and checks the result and the tokens and searches that count.
func (r *meteredRun) settle(used Meters, wantSettled bool, wantCounted [2]uint32) {
	r.Helper()
	for i := range 2 {
		released, settled, err := r.table.SettleMeters(r.ref, nil, slices.Clone(used), r.now)
		if released != (i == 0) || settled != wantSettled || err != nil {
			r.Errorf("release %d: released is %v, settled is %v, error %v; want settled %v", i, released, settled, err, wantSettled)
		}
	}
	if counted := r.counted(); counted != wantCounted {
		r.Errorf("%v tokens and searches count, want %v", counted, wantCounted)
	}
}

// counted returns the tokens and searches that count.
func (r *meteredRun) counted() (units [2]uint32) {
	for i, name := range []string{"tokens", "search"} {
		state, _ := r.table.Inspect(meteredKey.Meter(name), r.now)
		for _, e := range state.History {
			units[i] += e.Units
		}
	}
	return units
}

func tokens(units Cost) Meters { return Meters{{Name: "tokens", Cost: units}} }

func TestALeaseKeepsItsMetersWhereverItMoves(t *testing.T) {
	for name, move := range map[string]func(r *meteredRun, to *Table) error{
		"snapshot": func(r *meteredRun, to *Table) error { return to.Install(0, r.snapshot(), 0, r.now) },
		"changes":  func(r *meteredRun, to *Table) error { return to.Apply(0, r.table.Take(0).Bytes, 0, r.now) },
		"merge": func(r *meteredRun, to *Table) error {
			return to.MergePieces(0, []Piece{{Bytes: r.table.Take(0).Bytes}}, 0, r.now)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := startRun(t)
			next := r.newTable()
			r.must(move(r, next))
			r.table, r.policy = next, nil
			r.renew()
			if state, _ := r.table.Inspect(meteredKey.Meter("tokens"), r.now); state.Reserved != 100 {
				t.Errorf("%d tokens are reserved after renewals, want 100", state.Reserved)
			}
			r.settle(Meters{{Name: "tokens", Cost: 900}, {Name: "search", Cost: 2}}, true, [2]uint32{900, 2})
		})
	}
}

func TestAReleaseEndsReservationsWithoutThePolicy(t *testing.T) {
	r := startRun(t)
	r.policy = nil
	_, _, err := r.table.SettleMeters(r.ref, new(Cost), nil, r.now)
	r.must(err)
	if state, _ := r.table.Inspect(meteredKey.Meter("tokens"), r.now); state.Reserved != 0 {
		t.Errorf("%d tokens are still reserved", state.Reserved)
	}
	if _, settled, _ := r.table.SettleMeters(r.ref, nil, tokens(5), r.now); settled {
		t.Error("a second release reports meters as settled that the first one left out")
	}
}

// repeat checks what a repeated release says, on the holder and after both kinds of failover.
func (r *meteredRun) repeat(used Meters, want bool) {
	r.Helper()
	installed, applied := r.newTable(), r.newTable()
	r.must(installed.Install(0, r.snapshot(), 0, r.now))
	r.changes = append(r.changes, r.table.Take(0).Bytes...)
	r.must(applied.Apply(0, r.changes, 0, r.now))
	for name, table := range map[string]*Table{"holder": r.table, "snapshot": installed, "changes": applied} {
		if _, settled, err := table.SettleMeters(r.ref, nil, slices.Clone(used), r.now); settled != want || err != nil {
			r.Errorf("%s: repeated with %+v, settled is %v, want %v; error %v", name, used, settled, want, err)
		}
	}
}

func TestARepeatedReleaseSettlesNoFurtherMeter(t *testing.T) {
	search, unlimited := Meter{Name: "search", Cost: 2}, Meter{Name: "other", Cost: 3}
	for name, first := range map[string]Meters{
		"no meters":          nil,
		"left out":           tokens(100),
		"with a cost of 0":   {{Name: "search"}},
		"an unlimited meter": append(tokens(100), unlimited),
	} {
		t.Run(name, func(t *testing.T) {
			for _, named := range []Meters{tokens(100), append(tokens(100), Meter{Name: "search"})} {
				r := newRun(t, meteredTier(t, false))
				r.acquire(named)
				_, _, err := r.table.SettleMeters(r.ref, new(Cost), slices.Clone(first), r.now)
				r.must(err)
				r.repeat(first, true)
				r.repeat(Meters{search}, false)
			}
		})
	}
}

func TestARepeatedReleaseOfAnUnreservedMeter(t *testing.T) {
	used := Meters{{Name: "search", Cost: 2}, {Name: "other", Cost: 3}}
	t.Run("in another order", func(t *testing.T) {
		r := newRun(t, meteredTier(t, false))
		r.acquire(Meters{{Name: "search"}})
		r.settle(used, true, [2]uint32{0, 2})
		r.repeat(Meters{used[1], used[0]}, true)
		r.repeat(append(tokens(5), used...), false)
	})
	t.Run("after an older holder, which leaves no receipt", func(t *testing.T) {
		r := newRun(t, meteredTier(t, false))
		r.acquire(Meters{{Name: "search"}})
		p := &r.table.partitions[0]
		_, list, l := p.findLease(r.ref, r.now)
		p.settle(meteredKey.ID, list.current(l), new(Cost), r.now)
		r.repeat(used, true)
	})
}

// The retry has the nonce of the attempt that was given back, and reserves nothing, because its shadow
// tier is over the limit by then.
func TestTheRetryOfAGivenBackRun(t *testing.T) {
	retry := func(t *testing.T) *meteredRun {
		r := newRun(t, meteredTier(t, true))
		r.pending = true
		limit := Cost(r.tier.Meter("tokens").Limit())
		r.acquire(tokens(limit))
		_, _, err := r.table.SettleMeters(r.ref, new(Cost), tokens(0), r.now)
		r.must(err)
		r.table.CheckMeters(KeyCheck{Key: meteredKey, Tier: r.tier}, tokens(5), r.now)
		r.acquire(tokens(limit))
		r.editLease(func(l *Lease) { l.uncounted = false }) // as after a handoff
		return r
	}
	t.Run("counts its meters", func(t *testing.T) {
		retry(t).settle(append(tokens(30), Meter{Name: "search", Cost: 2}), true, [2]uint32{35, 2})
	})
	t.Run("does not take the attempt's settlement for its own", func(t *testing.T) {
		r := retry(t)
		r.settle(Meters{{Name: "search", Cost: 2}}, true, [2]uint32{5, 2})
		r.repeat(tokens(30), false)
	})
}

func TestMeterNamesAreQuotedAsByStrconv(t *testing.T) {
	for _, name := range []string{"tokens", "a,b:0:", `a"b`, `a\b`, "a\tb", "\x7f", "\xff", "größe"} {
		quoted := string(appendQuoted(nil, name))
		_, got := parseRequestID("req\t" + quoted + `:5:60000:1,"z":0:60000:1,`)
		want := []leasedMeter{{name: name, Units: 5, Period: 60000, Tick: 1}, {name: "z", Period: 60000, Tick: 1}}
		if quoted != strconv.Quote(name) || !slices.Equal(got.meters, want) || len(got.appendText(nil)) > got.size() {
			t.Errorf("%q is written as %s, and read as %v", name, quoted, got)
		}
	}
}

func TestALeaseOfAnOlderNodeFindsItsMetersByThePolicy(t *testing.T) {
	for _, tierStays := range []bool{true, false} {
		r := startRun(t)
		r.editLease(func(l *Lease) { l.details = nil })
		want := [2]uint32{30}
		if !tierStays {
			r.policy, want = nil, [2]uint32{100}
		}
		r.renew()
		r.settle(tokens(30), tierStays, want)
	}
}

// An older holder that lacks the tier renews only the lease.
func TestAnExpiredReservationIsNotCountedTwice(t *testing.T) {
	for used, counted := range map[Cost]uint32{30: 100, 100: 100, 900: 900} {
		r := startRun(t)
		p := &r.table.partitions[0]
		_, list, l := p.findLease(r.ref, r.now)
		r.now = r.now.Add(20 * time.Second)
		p.extend(meteredKey.ID, list, l, r.now+1, r.now)
		r.settle(tokens(used), uint32(used) == counted, [2]uint32{counted})
	}
}

func TestAnAdoptedLeaseSettlesTheKeysOwnMeters(t *testing.T) {
	shared := goldenTier(t, TierSpec{Name: "std", Windows: []Window{{60, time.Minute}}, Concurrent: 1})
	byRef := func(r *meteredRun) {
		r.table.tier = func(ref string) *Tier { return map[string]*Tier{"std": shared, "std~own": r.tier}[ref] }
	}
	t.Run("adopted with its own tier", func(t *testing.T) {
		r := startRun(t)
		r.loseLease(r.tier)
		byRef(r)
		r.settle(tokens(900), true, [2]uint32{900})
	})
	t.Run("adopted with the shared tier", func(t *testing.T) {
		r := startRun(t)
		r.loseLease(shared)
		byRef(r)
		r.settle(tokens(900), false, [2]uint32{})
	})
	t.Run("acquired again", func(t *testing.T) {
		r := startRun(t)
		r.loseLease(shared)
		byRef(r)
		r.acquire(tokens(100))
		r.settle(tokens(900), true, [2]uint32{900})
	})
	t.Run("acquired again, and merged with the original", func(t *testing.T) {
		r := startRun(t)
		original := r.snapshot()
		r.loseLease(shared)
		r.acquire(tokens(100))
		r.must(r.table.MergePieces(0, []Piece{{Bytes: original}}, 0, r.now))
		r.policy = nil
		r.renew()
		r.settle(tokens(900), true, [2]uint32{900})
	})
}

// A policy falls back to the shared tier once a key's own limits have changed.
func TestTheSharedTierDoesNotProveThatAMeterIsUnlimited(t *testing.T) {
	r := startRun(t)
	r.policy = goldenTier(t, TierSpec{Name: "std", Windows: []Window{{60, time.Minute}}})
	r.settle(Meters{{Name: "images", Cost: 1}}, false, [2]uint32{100})
}

func TestAMergeBringsReservationsBeforeTheirLeases(t *testing.T) {
	r := startRun(t)
	from := r.newTable()
	var refs []LeaseRef
	for i := range uint64(5) {
		k := Key{ID: Identity{i * 0x9e3779b97f4a7c15, i}}
		g, err := from.Acquire(&Acquisition{Key: k, Tier: r.tier, RunID: "r", TTL: MaxTTL, Meters: new(tokens(100))}, r.now)
		r.must(err)
		refs = append(refs, LeaseRef{Key: k, Nonce: g.Nonce})
	}
	snapshot, _ := from.Snapshot(nil, 0, 0)
	to := r.newTable()
	decoded, err := to.Decode(snapshot, nil, 0, r.now)
	r.must(err)
	defer decoded.Release()
	for done := false; !done; {
		merged, err := to.Merge(0, decoded, 1, r.now)
		r.must(err)
		done = merged.Done
		for _, ref := range refs {
			key, _ := to.Inspect(ref.Key, r.now)
			_, reservation := to.findReservation(&to.partitions[0], ref.Key.Meter("tokens"), &Lease{Nonce: ref.Nonce}, r.now)
			if len(key.Leases) > 0 && reservation == nil {
				t.Fatalf("the lease of %v has arrived without its reservation", ref.Key)
			}
		}
	}
}

// A client repeats its settlement at a new holder, which is merging the former holder's in batches.
func TestASettlementThatIsRepeatedDuringAMergeCountsOnce(t *testing.T) {
	r := startRun(t)
	former, holder := r.table, r.newTable()
	former.Take(0)
	r.must(holder.Install(0, r.snapshot(), 0, r.now))
	r.settle(tokens(900), true, [2]uint32{900})
	// The reservation of another run puts the meter into the first batch.
	other := &Acquisition{Key: meteredKey, Tier: r.tier, Run: RunHash{2, 2}, TTL: MaxTTL, Nonce: 8, Meters: new(tokens(50))}
	_, err := former.Acquire(other, r.now)
	r.must(err)

	decoded, err := holder.Decode(nil, []Piece{{Bytes: former.Take(0).Bytes}}, 0, r.now)
	r.must(err)
	defer decoded.Release()
	merged, err := holder.Merge(0, decoded, 1, r.now)
	r.must(err)
	r.table = holder
	if released, settled, err := holder.SettleMeters(r.ref, nil, tokens(900), r.now); released || !settled || err != nil {
		t.Errorf("after the first batch, released is %v, settled is %v, error %v", released, settled, err)
	}
	for !merged.Done {
		merged, err = holder.Merge(0, decoded, 1, r.now)
		r.must(err)
	}
	if got, want := r.counted(), [2]uint32{900 + 50}; got != want {
		t.Errorf("after the merge %v tokens and searches count, want %v", got, want)
	}
}

func TestASettlementInAFullTable(t *testing.T) {
	for whenFull, searches := range map[WhenFull]uint32{Closed: 0, Open: 0, Displace: 1} {
		r := startRun(t)
		r.table.whenFull, r.table.maxKeys = whenFull, 3
		r.table.Check(Key{ID: Identity{9, 9}}, r.tier, 1, r.now)
		r.settle(Meters{{Name: "search", Cost: 1}, {Name: "tokens", Cost: 900}}, searches > 0, [2]uint32{900, searches})
		if n := r.table.Keys(); n != 3 {
			t.Errorf("when full is %d: %d keys in a table for 3", whenFull, n)
		}
		copied := r.newTable()
		r.must(copied.Apply(0, r.table.Take(0).Bytes, 0, r.now))
		if _, settled, _ := copied.SettleMeters(r.ref, nil, Meters{{Name: "search", Cost: 1}}, r.now); settled != (searches > 0) {
			t.Errorf("when full is %d: after a failover, a repeated release says that settled is %v", whenFull, settled)
		}
	}
}

func TestReleasesOfLostLeasesRespectMaxKeys(t *testing.T) {
	table := meteredTable(t, Config{MaxKeys: 2})
	table.Doubt(0, Recovering, 1, false)
	for i := range uint64(5) {
		released(table, LeaseRef{Key: Key{ID: Identity{i, i}}, Nonce: 1}, 2)
	}
	if n := table.Keys(); n != 2 {
		t.Errorf("%d keys in a table for 2", n)
	}
}

func TestOperatorsSeeTheRequestIDWithoutTheMeters(t *testing.T) {
	for _, id := range []string{"", "req", "a\t\"tokens\":5:1000:1,"} {
		for _, meters := range []Meters{nil, tokens(1)} {
			table := meteredTable(t, Config{MaxKeys: 2})
			_, err := table.Acquire(&Acquisition{Key: meteredKey, Tier: meteredTier(t, false), RunID: "r", RequestID: id, TTL: MinTTL, Meters: &meters}, 1)
			if held, _ := table.Leases(0, nil, 2, 1); err != nil || len(held) != 1 || held[0].RequestID != id {
				t.Errorf("request ID %q with %v: %+v, %v", id, meters, held, err)
			}
		}
	}
}

// Stored files and other versions have lists in this form.
func TestTheListOfMetersIsStable(t *testing.T) {
	r := startRun(t)
	r.editLease(func(l *Lease) {
		if want := "req\t\"tokens\":100:60000:1,\"search\":0:60000:1,"; string(l.appendRequestID(nil)[1:]) != want {
			t.Errorf("got %q, want %q", l.appendRequestID(nil)[1:], want)
		}
	})
	for _, malformed := range []string{`a`, `"a`, `"a"`, `"a":1:60000,`, `"a":-1:60000:1,`, `"a":1:0:1,`, `"a":1:60000:0,`} {
		if id, got := parseRequestID("req\t" + malformed); id != "req" || got != nil {
			t.Errorf("%s is read as %+v", malformed, got)
		}
	}
}

// Both limits are size classes of the allocator.
func TestMetersAddNoMemoryToOtherLeases(t *testing.T) {
	if l, set := unsafe.Sizeof(lease{}), unsafe.Sizeof(leaseSet{}); l > 144 || set > 112 {
		t.Errorf("a lease has %d bytes, and a set of leases %d", l, set)
	}
}

func TestARunWithoutMetersAllocatesLittle(t *testing.T) {
	table := meteredTable(t, Config{MaxKeys: 1})
	a := &Acquisition{Key: meteredKey, Tier: meteredTier(t, false), RunID: "r", TTL: MinTTL}
	now := Instant(0)
	allocs := testing.AllocsPerRun(100, func() {
		now = now.Add(MinTTL)
		g, _ := table.Acquire(a, now)
		released(table, LeaseRef{Key: meteredKey, Nonce: g.Nonce}, now)
	})
	if allocs > 4 { // the lease, its list, a block of that, and the tombstones
		t.Errorf("%v allocations", allocs)
	}
}
