package limiter

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// A naiveLease is what the naive list knows of a lease that the table has granted.
type naiveLease struct {
	ref    LeaseRef
	expiry Instant // of a released one: when it was released
}

// liveOf returns the leases of a list that are live at now.
func liveOf(all []naiveLease, now Instant) (live []*naiveLease) {
	for i := range all {
		if all[i].expiry > now {
			live = append(live, &all[i])
		}
	}
	return live
}

// However many leases of a key have expired at one instant, and however few of them are forgotten yet, each answer is
// that of a naive list: also after a crash, when renewals bring back leases that the partition never knew.
func TestManyExpiredLeasesEqualANaiveList(t *testing.T) {
	shorttest.Skip(t)
	const limit, before, after = 10 * expireBatch, 7, 8
	for seed := range uint64(few(8)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			b := newLeaseTest(t, TierSpec{Concurrent: limit})
			key := b.hasher.Key("k")
			b.table.SetEpoch(key.Partition, before)
			var all []naiveLease
			for step := range 4000 {
				if step == 1500 {
					b.table.SetEpoch(key.Partition, after)
					b.table.Doubt(key.Partition, Recovering, b.now, false)
					// What ended before the crash may be forgotten, and then comes back.
					all = slices.DeleteFunc(all, func(l naiveLease) bool { return l.expiry <= b.now })
				}
				if r.IntN(400) == 0 {
					b.now = b.now.Add(time.Duration(r.IntN(4)) * time.Second) // whole seconds, so that many expire together
				}
				live := liveOf(all, b.now)
				ttl := time.Duration(1+r.IntN(3)) * time.Second
				switch op := r.IntN(20); {
				case op < 14:
					a := b.acquisition("k", "", ttl)
					a.Run = RunHash{r.Uint64N(2 * limit), 0}
					g, ref := b.acquire(a)
					if added := checkGrant(t, g, ref, live, limit, b.now, ttl); added {
						all = append(all, naiveLease{ref, b.now.Add(ttl)})
					}
				case op < 17 && len(all) > 0:
					l := &all[r.IntN(len(all))]
					left, err := b.table.Renew(l.ref, ttl, b.tier, b.now)
					if l.expiry <= b.now {
						if !errors.Is(err, ErrGone) {
							t.Fatalf("step %d: a lease that had ended was renewed: %v", step, err)
						}
						continue
					}
					if l.expiry = max(l.expiry, b.now.Add(ttl)); err != nil || left != l.expiry.Sub(b.now) {
						t.Fatalf("step %d: renewed for %v, %v; want %v", step, left, err, l.expiry.Sub(b.now))
					}
				case op < 19 && len(all) > 0:
					l := &all[r.IntN(len(all))]
					if released := b.release(l.ref, b.now); released != (l.expiry > b.now) {
						t.Fatalf("step %d: released: %v; it expires in %v", step, released, l.expiry.Sub(b.now))
					}
					l.expiry = min(l.expiry, b.now)
				default:
					b.table.Sweep(b.now, 1+r.IntN(3))
				}
				if step%10 == 0 { // grants count the live leases too
					checkLive(t, b.table, key, liveOf(all, b.now), b.now)
				}
			}
		})
	}
}

// checkGrant compares the answer to an acquisition with the leases that were live before. It returns whether the lease is new.
func checkGrant(t *testing.T, g Grant, ref LeaseRef, live []*naiveLease, limit int, now Instant, ttl time.Duration) (added bool) {
	t.Helper()
	at := slices.IndexFunc(live, func(l *naiveLease) bool { return l.ref.Run == ref.Run })
	switch {
	case at >= 0:
		if !g.Granted || ref != live[at].ref || g.ExpiresIn != live[at].expiry.Sub(now) || int(g.InUse) != len(live) {
			t.Fatalf("with %d live, a run that has a lease got %+v", len(live), g)
		}
		return false
	case len(live) == limit:
		next := slices.MinFunc(live, func(a, b *naiveLease) int { return cmp.Compare(a.expiry, b.expiry) })
		if g.Granted || g.Reason != ReasonConcurrencyLimited || int(g.InUse) != limit || g.FreesIn != next.expiry.Sub(now) {
			t.Fatalf("with all slots taken, the next free in %v, a run got %+v", next.expiry.Sub(now), g)
		}
		return false
	}
	if !g.Granted || int(g.InUse) != len(live)+1 || g.ExpiresIn != ttl {
		t.Fatalf("with %d live, a run got %+v", len(live), g)
	}
	return true
}

// checkLive compares what operators see of a key's leases with those that are live.
func checkLive(t *testing.T, table *Table, key Key, live []*naiveLease, now Instant) {
	t.Helper()
	if n := table.CountLeases(key.Partition, now); n != len(live) {
		t.Fatalf("%d leases are counted, %d are live", n, len(live))
	}
	if held, more := table.Leases(key.Partition, nil, len(live), now); len(held) != len(live) || more {
		t.Fatalf("%d leases are listed, and more: %v; %d are live", len(held), more, len(live))
	}
	if ks, _ := table.Inspect(key, now); len(ks.Leases) != len(live) {
		t.Fatalf("%d leases are inspected, %d are live", len(ks.Leases), len(live))
	}
}

// One decision or sweep forgets a bounded number of the leases that have expired, and sweeps forget all in the end.
func TestExpiredLeasesAreForgottenInBatches(t *testing.T) {
	const runs = 5 * maxSweptLeases
	b := newLeaseTest(t, TierSpec{Concurrent: runs})
	for run := range runs {
		a := b.acquisition("k", "", MinTTL)
		a.Run = RunHash{uint64(run), 0}
		b.acquire(a)
	}
	b.now = b.now.Add(MinTTL)
	part := &b.table.partitions[b.hasher.Key("k").Partition]
	kept := func() int { return int(part.sets.sets[0].live.byExpiry.n) }
	if b.granted("k", "next", MinTTL); kept() != runs-expireBatch+1 {
		t.Errorf("%d leases of %d are left after one decision", kept(), runs)
	}
	b.now = b.now.Add(MinTTL)
	before := kept()
	if part.sweep(b.now, 0, maxSweptSlots); before-kept() != maxSweptLeases {
		t.Errorf("%d leases are forgotten under one lock, want %d", before-kept(), maxSweptLeases)
	}
	b.table.Sweep(b.now, 10*maxSweptSlots)
	if b.table.Sweep(b.now, 10*maxSweptSlots); b.table.Keys() != 0 {
		t.Errorf("%d keys are left after two sweeps", b.table.Keys())
	}
}

// An expiryList is a sorted list, however much is added, removed and extended.
func TestExpiryListEqualsASortedSlice(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var list expiryList
	var want []*lease
	sorted := func(a, b *lease) int {
		return cmp.Or(cmp.Compare(list.expiry(a), list.expiry(b)), cmp.Compare(a.granted.Run.hi, b.granted.Run.hi))
	}
	for step := range 40_000 {
		growing := step%10_000 < 6000
		if len(want) > 0 && r.IntN(5) < 2 == growing {
			i := r.IntN(len(want))
			list.remove(want[i])
			want = slices.Delete(want, i, i+1)
		} else {
			l := &lease{granted: Lease{Run: RunHash{uint64(step), 0}}}
			list.add(l, Instant(r.IntN(50)))
			i, _ := slices.BinarySearchFunc(want, l, sorted)
			want = slices.Insert(want, i, l)
		}
		if r.IntN(1000) == 0 {
			list.extendAll(1)
		}
		if step%50 != 0 {
			continue
		}
		now := Instant(r.IntN(90))
		live := want[slices.IndexFunc(append(slices.Clone(want), nil), func(l *lease) bool { return l == nil || list.expiry(l) > now }):]
		if got := slices.Collect(list.live(now)); !slices.Equal(got, live) || list.countLive(now) != len(live) || len(list.appendLive(nil, now)) != len(live) {
			t.Fatalf("step %d: %d leases expire after %d, want %d; %d are counted", step, len(got), now, len(live), list.countLive(now))
		}
		for i, b := range list.blocks {
			if len(b) == 0 || len(b) > blockLen || i > 0 && len(b)+len(list.blocks[i-1]) <= blockLen/2 {
				t.Fatalf("step %d: block %d has %d leases", step, i, len(b))
			}
		}
	}
}
