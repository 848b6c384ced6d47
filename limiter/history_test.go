package limiter

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// entries returns how many entries the history has.
func (h history) entries() (n int) {
	for range h.entriesAfter(0) {
		n++
	}
	return n
}

// height returns how many levels of chunks lead to an entry in the middle of the history, with that which holds it.
func (h history) height() int {
	if n := h.chunkCount(); n < 3 {
		return min(int(n), 1)
	}
	return 2 + int(h.chunks.index(h.long().middle).height)
}

// checkHistory fails unless h, the only history of its pool, keeps its invariants and uses just the chunks that the pool counts.
func checkHistory(t *testing.T, h history) {
	t.Helper()
	if again := openHistory(h.record, h.chunks); again.total != h.total || h.total > 0 && again != h {
		t.Fatalf("the view is %+v, and %+v when it is opened again", h, again)
	}
	var sum span
	n := h.chunkCount()
	for i := uint32(0); i <= n && h.total > 0; i++ {
		words, start := h.part(i)
		if start != sum || wholeEntries(words) == 0 || slices.ContainsFunc(words[wholeEntries(words):], func(w word) bool { return w != noWord }) {
			t.Fatalf("part %d of %d starts at %v, after %v, with %x", i, n+1, start, sum, words)
		}
		sum = sum.plus(sumEntries(words))
	}
	if h.total > 0 && sum != (span{uint32(h.newest-h.oldest) + h.lead(), h.total}) {
		t.Fatalf("the entries of %+v add up to %v", h, sum)
	}
	if n > 2 {
		x := h.chunks.index(h.long().middle)
		n++
		for shift := x.shift(); shift > 0; shift -= fanBits {
			n += (uint32(x.first)+x.n-1)>>shift - uint32(x.first)>>shift + 1
		}
	}
	if h.chunks.used != n {
		t.Fatalf("%d chunks are in use, the history has %d", h.chunks.used, n)
	}
}

// An entry of any size is read as it was written, and the usual ones are short.
func TestWordsOfAnEntry(t *testing.T) {
	for e, want := range map[span]int{
		{0, 1}: 1, {32_767, 1}: 1, {32_768, 1}: 2, {0, 2}: 2, {0, 16_384}: 2, {0, 16_385}: 3, {1<<28 - 1, 1 << 28}: 4, {1 << 28, 1}: 3,
		{0, 1<<28 + 1}: 4, {math.MaxUint32, math.MaxUint32}: maxEntryWords,
	} {
		words := appendEntry(nil, e)
		got, n := readEntry(append(words, 7, noWord))
		if got != e || n != want || len(words) != want || sumEntries(words) != e || slices.Contains(words, noWord) {
			t.Errorf("%v is %x, and read as %v of %d words; want %d", e, words, got, n, want)
		}
	}
}

// Hits that are spread over their window take so much memory, with their record.
func TestBytesOfAHistory(t *testing.T) {
	for _, test := range []struct {
		hits  int
		cost  Cost
		per   time.Duration
		bytes uint32
	}{
		{16, 1, time.Minute, 64}, {17, 1, time.Minute, 128}, {60, 1, time.Minute, 192}, {600, 1, time.Minute, 1_664},
		{8, 5_000, time.Minute, 64}, {4, 1_000_000, 24 * time.Hour, 64}, {8, 1, 24 * time.Hour, 64},
	} {
		tier := mustTier(t, Window{uint32(test.hits) * uint32(test.cost), test.per})
		table, key, now := tableOfOne(t, 0), Key{ID: Identity{1, 1}}, Instant(time.Hour)
		for range test.hits {
			now = now.Add(test.per / time.Duration(test.hits+1))
			table.Check(key, tier, test.cost, now)
		}
		if got := 64 + 64*table.partitions[0].chunks.used; got != test.bytes || table.Check(key, tier, 1, now).Allowed {
			t.Errorf("%+v: %d bytes", test, got)
		}
	}
}

// A history that has become short again gives its chunk back.
func TestAShortHistoryReturnsToItsRecord(t *testing.T) {
	tier := mustTier(t, Window{100, time.Minute})
	table, key, start := tableOfOne(t, 100), Key{ID: Identity{1, 1}}, Instant(time.Hour)
	for i := range 30 {
		table.Check(key, tier, 1, start.Add(time.Duration(i)*time.Second))
	}
	for _, step := range []struct {
		after        time.Duration
		left, chunks uint32
	}{{73 * time.Second, 16, 1}, {74 * time.Second, 15, 0}} {
		d := table.Check(key, tier, 0, start.Add(step.after))
		if used := table.partitions[0].chunks.used; d.Remaining != 100-step.left || used != step.chunks {
			t.Errorf("%+v: %d chunks, and %+v", step, used, d)
		}
	}
}

// However a history grows and is cut at its ends, it keeps its entries, and finds each by its time and by its units.
func TestFindInHistoriesOfEveryHeight(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	r, highest := rand.New(rand.NewPCG(1, 4)), 0
	for range 8 {
		s := &tableOfOne(t, MaxLimit).partitions[0].state
		h, tick := s.history(s.findOrInsert(Identity{1, 1})), int64(1<<32-100_000)
		var want []entry
		for range 40 {
			for range r.IntN(1 << r.IntN(15)) {
				tick += 1 + r.Int64N(1<<r.IntN(17))
				want = append(want, entry{tick, 1 + r.Uint32N(1<<r.IntN(16))})
				h.add(want[len(want)-1].units, 1, millis(tick))
			}
			if len(want) == 0 {
				continue
			}
			highest = max(highest, h.height())
			if k := r.IntN(len(want)) >> r.IntN(8); r.IntN(2) == 0 {
				h.dropUntil(millis(want[k].tick - 1))
				want = want[k:]
			} else {
				h.remove(want[len(want)-1-k].tick+1, h.total)
				want = want[:len(want)-k]
			}
			checkHistory(t, h)
			if !slices.Equal(slices.Collect(h.entriesAfter(0)), want) {
				t.Fatalf("%d entries are not the %d that should be left", h.entries(), len(want))
			}
			before := uint32(0)
			for _, e := range want {
				if u := h.usage(1, millis(e.tick)); u != (windowUsage{e.tick, h.total - before}) || h.tickAfter(before+e.units-1) != e.tick {
					t.Fatalf("%+v after %d units: found %+v, and the tick %d", e, before, u, h.tickAfter(before+e.units-1))
				}
				before += e.units
			}
		}
		h.clear()
		checkHistory(t, h)
	}
	if highest < 4 {
		t.Errorf("the index grew to height %d only", highest)
	}
}

// A window whose hits have all expired reports the reset of the new one.
func TestResetOfAWindowThatWasEmpty(t *testing.T) {
	tier := mustTier(t, Window{5, 100 * time.Millisecond}, Window{10, time.Minute})
	table := tableOfOne(t, 10)
	key, start := Key{ID: Identity{1, 1}}, Instant(time.Hour)
	for _, at := range []time.Duration{1, 7, 7} {
		table.Check(key, tier, 1, start.Add(at*time.Millisecond))
	}
	got := table.Check(key, tier, 2, start.Add(200*time.Millisecond))
	want := Decision{Allowed: true, Exactness: Exact, Limit: 5, Remaining: 3, Reset: 100 * time.Millisecond, Permit: forEver}
	if got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// Inspect and timelines have one entry for each tick.
func TestUnitsOfOneTickAreOneEntry(t *testing.T) {
	tier := mustTier(t, Window{100, time.Minute})
	table, key, now := tableOfOne(t, 100), Key{ID: Identity{1, 1}}, Instant(time.Hour)
	for hits := uint32(1); hits <= 3; hits++ {
		table.Check(key, tier, 1, now)
		state, _ := table.Inspect(key, now)
		if len(state.History) != 1 || state.History[0].Units != hits {
			t.Errorf("%d hits: %+v", hits, state.History)
		}
		var p timeline
		s := &table.partitions[0].state
		h := s.history(s.records.find(key.ID))
		h.copyTo(&p, 0)
		if len(p.entries) != 1 || p.entries[0].units != hits {
			t.Errorf("%d hits: the timeline has %+v", hits, p.entries)
		}
	}
}

// Trimming removes whole ticks.
func TestTrimmingLeavesTicksWhole(t *testing.T) {
	s := &tableOfOne(t, 100).partitions[0].state
	h := s.history(s.findOrInsert(Identity{1, 1}))
	for _, at := range []time.Duration{1, 1, 2, 3, 4, 4} {
		h.add(1, 1, Instant(time.Hour+at*time.Millisecond))
	}
	for _, step := range []struct{ most, left uint32 }{{6, 6}, {5, 6}, {4, 4}, {3, 3}, {1, 2}} {
		if h.trim(step.most); h.total != step.left {
			t.Errorf("%d units are left of those that exceed %d, want %d", h.total, step.most, step.left)
		}
	}
}

// A tick with so many units that the next hit could overflow the sum keeps as many as fill every window.
func TestTrimmingCutsAnOverfullTick(t *testing.T) {
	s := &tableOfOne(t, 100).partitions[0].state
	h := s.history(s.findOrInsert(Identity{1, 1}))
	for range 4 {
		h.add(MaxLimit, 1, Instant(time.Hour))
	}
	if !h.trim(100) || h.total != 100 {
		t.Errorf("%d units are left, want 100", h.total)
	}
	checkHistory(t, h)
}

// A history of thousands of entries keeps those that it has, whatever hit follows. Writing it anew would take up to a
// millisecond.
func TestLongHistoriesAreNotWrittenAnew(t *testing.T) {
	const hits = 9_000
	minute, day := mustTier(t, Window{10_000, time.Minute}), mustTier(t, Window{10_000, 24 * time.Hour})
	for _, test := range []struct {
		name string
		gap  time.Duration // between the hits of a burst
		size int           // the hits of a burst
		next time.Duration // after the last of all
		tier *Tier         // that asks then
	}{
		{"a third hit in a millisecond", 2 * time.Millisecond, 1, 0, minute},
		{"a cost of two", 2 * time.Millisecond, 1, time.Millisecond, minute},
		{"more than 65 s, after single hits", 2 * time.Millisecond, 1, 70 * time.Second, day},
		{"more than 65 s, after bursts", 8 * time.Millisecond, 4, 70 * time.Second, day},
	} {
		table, key, now := tableOfOne(t, 10_000), Key{ID: Identity{1, 1}}, Instant(time.Hour)
		for i := range hits {
			if i%test.size == 0 {
				now = now.Add(test.gap)
			}
			table.Check(key, minute, 1, now)
		}
		table.Check(key, test.tier, 0, now)
		chunks := &table.partitions[0].chunks
		before := chunks.used
		now = now.Add(test.next)
		if d := table.Check(key, test.tier, 2, now); !d.Allowed || d.Remaining != 10_000-hits-2 {
			t.Errorf("%s: %+v", test.name, d)
		}
		if chunks.used > before+1 {
			t.Errorf("%s: the history takes %d chunks, after %d", test.name, chunks.used, before)
		}
		if table.Sweep(now.Add(24*time.Hour), 1000); chunks.used != 0 || table.Keys() != 0 {
			t.Errorf("%s: %d chunks are left, of %d keys", test.name, chunks.used, table.Keys())
		}
	}
}

// Chunks of a long history that has expired are used again.
func TestChunksOfExpiredHistoriesAreUsedAgain(t *testing.T) {
	tier := mustTier(t, Window{20_000, time.Second}, Window{MaxLimit, 30 * time.Second})
	table, err := NewTable(Config{Partitions: 1, MaxKeys: 2, LargestLimit: MaxLimit})
	if err != nil {
		t.Fatal(err)
	}
	now, pages := Instant(time.Hour), 0
	for round := range 5 {
		table.Check(Key{ID: Identity{2, 2}}, tier, 1, now) // so that the partition keeps its pages
		for range 20_000 + round {
			now = now.Add(time.Millisecond)
			table.Check(Key{ID: Identity{1, 1}}, tier, 3, now)
		}
		now = now.Add(29 * time.Second)
		chunks := &table.partitions[0].chunks
		if pages == 0 {
			pages = len(chunks.pages)
		}
		if len(chunks.pages) > pages+20 || chunks.used > uint32(len(chunks.pages)*pageChunks) {
			t.Fatalf("round %d: %d chunks of %d pages are in use, after %d pages", round, chunks.used, len(chunks.pages), pages)
		}
	}
}
