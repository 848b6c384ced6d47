package limiter

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestBucketStartsFullAndRefills(t *testing.T) {
	r := newKindRig(t, bucketSpec(2, time.Second, 40))
	if d := r.take(40); d.Limit != 40 || d.Remaining != 0 || d.Reset != 500*time.Millisecond {
		t.Fatalf("after the whole burst: %+v", d)
	}
	r.wantWait(3, 1500*time.Millisecond)
	if d := r.check(41); d.Reason != ReasonCostExceedsLimit {
		t.Errorf("more than the burst: %+v", d)
	}
	for range 1000 { // a client that keeps to the rate is never denied, however long the bucket stays empty
		r.pass(500 * time.Millisecond)
		r.take(1)
		r.wantWait(1, 500*time.Millisecond)
	}
	r.pass(time.Hour)
	r.wantRemaining(40)
}

func TestBucketIsAtWorstEmptyAfterADowngrade(t *testing.T) {
	r := newKindRig(t, bucketSpec(10, time.Second, 40))
	for range 32 {
		r.pass(125 * time.Millisecond)
		r.take(1)
	}
	r.tier = tierOfSpec(t, bucketSpec(10, time.Minute, 10))
	r.wantWait(1, 6*time.Second)
}

func TestBucketSettlement(t *testing.T) {
	r := newKindRig(t, bucketSpec(1, time.Second, 10))
	lease := r.reserve(8)
	r.pass(6 * time.Second)
	r.take(8)
	r.settle(lease, 0)
	r.wantRemaining(2) // six of the eight units had already been refilled

	r.pass(time.Minute)
	r.settle(r.reserve(1), 1000)
	r.wantWait(1, 11*time.Second)
	r.handOff()
	r.wantWait(1, 11*time.Second)
}

func TestBucketWithTheLargestBurst(t *testing.T) {
	r := newKindRig(t, bucketSpec(MaxBurst, time.Minute, MaxBurst))
	r.take(MaxBurst)
	for range 100 {
		r.pass(6 * time.Second)
		r.take(MaxBurst / 10)
		r.wantRemaining(0)
	}
}

func TestCachedLevelEqualsReplay(t *testing.T) {
	for seed := range uint64(20) {
		r := newKindRig(t, bucketSpecs[int(seed)%len(bucketSpecs)])
		trial := newBucketTrial(r, seed)
		trial.afterStep = func() {
			p, h := &r.holder.partitions[0], r.history()
			if h.total == 0 {
				return
			}
			cached, replayed := p.readBucket(r.tier.bucket, &h, r.now).replay, p.replayHistory(r.tier.bucket, &h, r.now)
			if got, want := cached.level(r.tier.bucket, &h), replayed.level(r.tier.bucket, &h); got.debt != want.debt {
				t.Fatalf("seed %d: the cache has %+v, the history %+v", seed, got, want)
			}
		}
		trial.run(1000)
	}
}

// drain takes a unit every gap for the given time, and returns how many it got.
func (r *kindRig) drain(gap, total time.Duration) (allowed int) {
	for range total / gap {
		if r.pass(gap); r.check(1).Allowed {
			allowed++
		}
	}
	return allowed
}

// merge merges a snapshot or changes into the holder.
func (r *kindRig) merge(snapshot []byte, changes []Piece, overlap *Overlap) {
	r.t.Helper()
	other, err := r.holder.Decode(snapshot, changes, 0, r.now)
	if err != nil {
		r.t.Fatal(err)
	}
	defer other.Release()
	if overlap != nil {
		other.SetOverlap(*overlap)
	}
	if _, err := r.holder.Merge(0, other, 1<<30, r.now); err != nil {
		r.t.Fatal(err)
	}
}

func TestMergingAnOlderStateDoesNotCountALevelTwice(t *testing.T) {
	for age := time.Duration(0); age < 2*time.Minute; age += 7 * time.Second {
		r := newKindRig(t, bucketSpec(2, time.Second, 40))
		r.take(30)
		r.drain(500*time.Millisecond, time.Minute)
		older, _ := r.holder.Snapshot(nil, 0, 0)
		r.drain(500*time.Millisecond, age)
		r.merge(older, nil, &Overlap{Until: forEver})
		r.wantRemaining(10)
	}
}

// The other leader's changes have summaries of units that this leader has too.
func TestMergingChangesAddsOnlyTheirRequests(t *testing.T) {
	for split := time.Second; split < 2*time.Minute; split += 7 * time.Second {
		r := newKindRig(t, bucketSpec(2, time.Second, 40))
		r.take(30)
		r.drain(500*time.Millisecond, time.Minute)
		r.holder.Take(0)
		common, _ := r.holder.Snapshot(nil, 0, 0)
		r.drain(500*time.Millisecond, split)
		changes := r.holder.Take(0)

		r.holder = r.newTable(r.now)
		if err := r.holder.Install(0, common, 0, r.now.Add(-split)); err != nil {
			t.Fatal(err)
		}
		r.holder.Permit(0, forEver)
		r.merge(nil, []Piece{{Bytes: changes.Bytes}}, nil)
		if got := r.check(0).Remaining; got < 10 || split < 20*time.Second && got != 10 {
			t.Errorf("after a split of %v, %d units remain, want 10, or more once the history has expired", split, got)
		}
	}
}

func TestHalvedBucketHasHalfTheRate(t *testing.T) {
	r := newKindRig(t, bucketSpec(2, time.Second, 40))
	r.holder.Doubt(0, Degraded, r.now, true)
	if d := r.take(20); d.Remaining != 0 || d.Exactness != Degraded {
		t.Fatalf("after half the burst: %+v", d)
	}
	if got := r.drain(100*time.Millisecond, 10*time.Second); got != 10 {
		t.Errorf("%d units have passed in 10 s, want 10", got)
	}
	r.pass(10 * time.Second)
	if d := r.check(0); d.Limit != 40 || d.Exactness != Exact {
		t.Errorf("after the fill time: %+v", d)
	}
}

func TestBucketKeepsNoMoreEntriesThanASlidingWindow(t *testing.T) {
	for _, rate := range []uint32{9_000, 10_000, 1_000_000} {
		sliding := newKindRig(t, TierSpec{Name: "t", Windows: []Window{{10 * rate, 10 * time.Second}}})
		bucket := newKindRig(t, bucketSpec(rate, time.Second, 10*rate))
		if got, most := bucket.mostChunks(), sliding.mostChunks(); got > most {
			t.Errorf("%d units a second: the bucket has up to %d chunks, the sliding window %d", rate, got, most)
		}
	}
}

// mostChunks makes 10,000 checks a second for two minutes, and returns the largest size of the history.
func (r *kindRig) mostChunks() (most uint32) {
	r.holder.Record(0, false)
	for range 1200 {
		r.drain(100*time.Microsecond, 100*time.Millisecond)
		h := r.history()
		most = max(most, h.chunkCount())
	}
	return most
}

func TestSummaryIsValidated(t *testing.T) {
	r := newKindRig(t, bucketSpec(2, time.Second, 40))
	r.take(1)
	r.holder.Take(0)
	h := r.history()
	two := timeline{60_000, r.now, []entry{{r.now.floorMillis() - 1, 1}, {r.now.floorMillis(), 1}}}
	r.holder.partitions[0].summarize(&h, &summary{head: two}, r.now)
	err := r.copy.Apply(0, r.holder.Take(0).Bytes, 0, r.now)
	if err == nil || !strings.Contains(err.Error(), "a summary has 2 entries") {
		t.Errorf("Apply returns %v", err)
	}
}

// BenchmarkBusyKey measures one key that is checked 10,000 times a second, below and above its limit.
func BenchmarkBusyKey(b *testing.B) {
	for _, rate := range []uint32{1_000_000, 10_000, 9_000} {
		for _, c := range []struct {
			name string
			spec TierSpec
		}{
			{"sliding", TierSpec{Name: "t", Windows: []Window{{10 * rate, 10 * time.Second}}}},
			{"bucket", bucketSpec(rate, time.Second, 10*rate)},
			{"fixed", fixedSpec(10*rate, 10*time.Second)},
		} {
			b.Run(fmt.Sprintf("rate=%d/%s", rate, c.name), func(b *testing.B) {
				table, hasher := benchTable(b, 1)
				tier, now := tierOfSpec(b, c.spec), Instant(oneDay)
				gaps := rand.New(rand.NewPCG(1, 2))
				b.ReportAllocs()
				for b.Loop() {
					now += Instant(gaps.Int64N(int64(200 * time.Microsecond)))
					table.Check(hasher.Key("sk_live_0123456789abcdef"), tier, 1, now)
				}
			})
		}
	}
}
