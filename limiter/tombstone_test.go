package limiter

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testrand"
)

func TestTombstonesHaveNoPointers(t *testing.T) {
	var check func(reflect.Type)
	check = func(of reflect.Type) {
		switch of.Kind() {
		case reflect.Struct:
			for field := range of.Fields() {
				check(field.Type)
			}
		case reflect.Bool, reflect.Int64, reflect.Uint32, reflect.Uint64:
		default:
			t.Errorf("the garbage collector may scan a %v", of)
		}
	}
	check(reflect.TypeFor[tombstone]())
	check(reflect.TypeFor[endedLease]())
	if size := reflect.TypeFor[tombstone]().Size(); size > 40 {
		t.Errorf("a tombstone has %d bytes", size)
	}
}

func TestTombstonesAreTheLatestThatHaveNotExpired(t *testing.T) {
	shorttest.Skip(t)
	r := testrand.New(t)
	var got tombstones
	var want []tombstone
	now, wasFull := Instant(0), false
	for step := range 20_000 {
		dead := tombstone{run: RunHash{r.Uint64N(3 * maxTombstones), 0}, nonce: r.Uint64(), expiry: now + 1 + Instant(r.IntN(8000))}
		got.take(dead.run)
		got.add(dead)
		want = append(slices.DeleteFunc(want, func(old tombstone) bool { return old.run == dead.run }), dead)
		want, wasFull = want[max(0, len(want)-maxTombstones):], wasFull || len(want) > maxTombstones
		if now++; step%5000 == 4999 {
			now += Instant(r.IntN(8000))
		}
		if r.IntN(1000) == 0 {
			got.extendAll(100)
			for i := range want {
				want[i].expiry += 100
			}
		}
		got.expire(now, func(*tombstone) {})
		want = slices.DeleteFunc(want, func(old tombstone) bool { return old.expiry <= now })
		if !slices.Equal(got.all, want) || cap(got.all) > 2*len(want)+2 {
			t.Fatalf("step %d: %d tombstones with room for %d, want %d", step, len(got.all), cap(got.all), len(want))
		}
	}
	if !wasFull {
		t.Error("the limit was never reached")
	}
}

// finish acquires and settles a run of an organization's key, and returns what its client could repeat.
func (b *leaseTest) finish(key, run string, ttl time.Duration) (*Acquisition, LeaseRef) {
	b.t.Helper()
	a := b.acquisition(key, run, ttl)
	a.Key, a.Run, a.Cost = b.hasher.Organization("acme"), b.hasher.RunOf(a.Key, run), new(Cost(1))
	g, ref := b.acquire(a)
	if released, _, err := b.table.SettleMeters(ref, a.Cost, nil, b.now); !g.Granted || !released || err != nil {
		b.t.Fatalf("%+v, released %t, %v", g, released, err)
	}
	b.now = b.now.Add(time.Millisecond)
	return a, ref
}

func (b *leaseTest) remembers(table *Table, a *Acquisition, ref LeaseRef) bool {
	released, settled, _ := table.SettleMeters(ref, a.Cost, nil, b.now)
	_, err := table.Acquire(a, b.now)
	return !released && settled && errors.Is(err, ErrGone)
}

// All keys of an organization share its tombstones. Those with long leases must not crowd out the others.
func TestABusyOrganizationRemembersItsLatestReleases(t *testing.T) {
	b := newLeaseTest(t, TierSpec{Concurrent: 1, Windows: []Window{{100_000, time.Minute}}})
	busy := func(name string, runs int) {
		for i := range runs {
			b.finish("batch jobs", fmt.Sprint(name, i), MaxTTL)
		}
	}
	busy("before", 2*maxTombstones)
	a, ref := b.finish("chat", "run", 30*time.Second)
	busy("after", maxTombstones/2)

	next := newLeaseTest(t, TierSpec{}).table
	snapshot, _ := b.table.Snapshot(nil, ref.Key.Partition, 0)
	if err := next.Install(ref.Key.Partition, snapshot, 0, b.now); err != nil {
		t.Fatal(err)
	}
	for name, table := range map[string]*Table{"the holder": b.table, "the next holder": next} {
		b.table = table
		busy("later", maxTombstones/2-1)
		if !b.remembers(table, a, ref) {
			t.Errorf("%s has forgotten a release after %d others", name, maxTombstones-1)
		}
		if busy("last", 1); b.remembers(table, a, ref) {
			t.Errorf("%s keeps more than %d tombstones", name, maxTombstones)
		}
	}
}

// The other side of a split has only older releases, and still has the lease that this side released.
func TestAMergeDoesNotDisplaceNewerTombstones(t *testing.T) {
	spec := TierSpec{Concurrent: 2, Windows: []Window{{100_000, time.Minute}}}
	ours, theirs := newLeaseTest(t, spec), newLeaseTest(t, spec)
	theirs.random = rand.New(rand.NewPCG(1, 2))
	for i := range maxTombstones {
		theirs.finish("k", fmt.Sprint("old", i), time.Minute)
	}
	ours.now = theirs.now
	a, ref := ours.finish("k", "run", time.Minute)
	theirs.acquire(a)
	snapshot, _ := theirs.table.Snapshot(nil, ref.Key.Partition, 0)
	if err := ours.table.MergePieces(ref.Key.Partition, []Piece{{Bytes: snapshot}}, 0, ours.now); err != nil {
		t.Fatal(err)
	}
	if !ours.remembers(ours.table, a, ref) {
		t.Error("the released lease is back")
	}
}
