package limiter

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// steadyTimeline returns a timeline with one unit in each of so many milliseconds, up to last.
func steadyTimeline(entries int64, horizon time.Duration, last Instant) *timeline {
	p := &timeline{retention: horizon.Milliseconds(), lastHit: last}
	newest := last.ceilMillis()
	for age := entries - 1; age >= 0; age-- {
		p.entries = append(p.entries, entry{newest - age, 1})
	}
	return p
}

// Of two million hits, one a millisecond, few entries stay. None leaves early, none later than a 250th of the longest
// window, and those of the last minute leave on time.
func TestHistoriesAreBounded(t *testing.T) {
	inOneGoroutine(t)
	const hits = 2_000_000
	table := tableOfOne(t, MaxLimit)
	s := &table.partitions[0].state
	h := s.history(s.findOrInsert(Identity{1, 1}))
	h.retention = uint32(MaxPer.Milliseconds())
	start := Instant(time.Hour).floorMillis()
	for i := range int64(hits) {
		if h.add(1, 1, millis(start+i)) {
			h.thin(nil, nil, millis(start+i))
		}
		if n := h.chunkCount(); n > exactFor/chunkWords+enoughChunks+2 {
			t.Fatalf("after %d hits there are %d chunks", i+1, n)
		}
	}
	newest := start + hits - 1
	if h.total != hits || h.newest != newest || h.lastHit != millis(newest) {
		t.Fatalf("%d units up to %d, the latest at %d", h.total, h.newest, h.lastHit)
	}
	checkHistory(t, h)
	first := start
	for e := range h.entriesAfter(0) {
		last := first + int64(e.units) - 1
		if e.tick != last || e.tick-first > MaxPer.Milliseconds()/maxLate || first != last && newest-e.tick < 60_000 {
			t.Fatalf("the entry of the hits from %d to %d is at %d", first-newest, last-newest, e.tick-newest)
		}
		first = last + 1
	}
	h.clear()
	if s.chunks.used > 0 {
		t.Errorf("%d chunks are left", s.chunks.used)
	}
}

// However often a timeline is coarsened it has the same units. Its ticks grow, none moves to an earlier time
// or much later, and recent ones stay.
func TestCoarseningErrsLate(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	r := rand.New(rand.NewPCG(7, 7))
	for range 20 {
		type unit struct{ tick, before int64 } // before: its tick in the timeline so far
		var units []unit
		p := &timeline{retention: MaxPer.Milliseconds()}
		tick, gap := Instant(50*24*time.Hour).floorMillis(), int64(1)<<r.IntN(22)
		for range 500 {
			for range r.IntN(60) {
				tick += 1 + r.Int64N(gap)
				p.entries = append(p.entries, entry{tick, 1})
				units = append(units, unit{tick: tick})
			}
			if len(units) == 0 {
				continue
			}
			if p.lastHit = millis(tick); r.IntN(2) == 0 {
				p.lastHit -= Instant(r.Int64N(int64(time.Millisecond)))
			}
			p.clampLastHit()
			p.coarsen()
			at := 0
			for i, e := range p.entries {
				if i > 0 && e.tick <= p.entries[i-1].tick {
					t.Fatalf("ticks do not grow: %d, %d", p.entries[i-1].tick, e.tick)
				}
				for range e.units {
					u := &units[at]
					if age := tick - u.tick; e.tick < u.tick || e.tick < u.before || e.tick-u.tick > age/998 {
						t.Fatalf("a unit that is %d ms old has an age of %d ms", age, tick-e.tick)
					}
					u.before = e.tick
					at++
				}
			}
			if at != len(units) || p.lastHit > millis(tick) || len(p.entries) > 50_000 {
				t.Fatalf("%d units of %d, in %d entries", at, len(units), len(p.entries))
			}
		}
		before := append([]entry(nil), p.entries...)
		if p.coarsen(); !reflect.DeepEqual(p.entries, before) {
			t.Fatal("coarsening it again at once changes it")
		}
	}
}

// A key with a million hits in a window keeps its limits, its waits are right, and a copy has the same history.
func TestVeryLongHistoriesKeepTheirLimits(t *testing.T) {
	inOneGoroutine(t)
	const most, short = maxEntries + 1500, 700
	tier := mustTier(t, Window{short, time.Second}, Window{most, time.Hour})
	holder, copied := sharedTable(t, Config{}), sharedTable(t, Config{})
	copied.SetPeriods([]time.Duration{time.Second, time.Hour})
	copied.periods.noteCounted(time.Hour.Milliseconds()) // so it leaves out what the holder does
	holder.Permit(0, forEver)
	holder.Record(0, true)
	key, now := Key{ID: Identity{1, 1}}, Instant(100*24*time.Hour)
	var admitted []Instant
	for _, e := range steadyTimeline(maxEntries-1000, time.Hour, now).entries {
		admitted = append(admitted, millis(e.tick))
	}
	s := &holder.partitions[0].state
	h := s.history(s.findOrInsert(key.ID))
	h.rebuild(steadyTimeline(maxEntries-1000, time.Hour, now))
	b, _ := holder.Snapshot(nil, 0, 0)
	if err := copied.Install(0, b, 0, now); err != nil {
		t.Fatal(err)
	}
	counted := func(per time.Duration) (n int) { // naively
		for i := len(admitted) - 1; i >= 0 && admitted[i].Add(per) > now; i-- {
			n++
		}
		return n
	}
	r, thinned := rand.New(rand.NewPCG(1, 1)), false
	for len(admitted) < most {
		now += Instant(r.Int64N(int64(2 * time.Millisecond)))
		chunks := h.chunkCount()
		d := holder.Check(key, tier, 1, now)
		thinned = thinned || h.chunkCount() < chunks-1
		switch used := counted(time.Second); {
		case d.Allowed && used >= short:
			t.Fatalf("%d in a second, of %d", used+1, short)
		case d.Allowed:
			admitted = append(admitted, now)
		default:
			if used < short-5 { // of the milliseconds that hits count longer
				t.Fatalf("denied with %d of %d in a second: %+v", used, short, d)
			}
			now = now.Add(d.RetryAfter)
		}
	}
	if used := counted(time.Hour); used != most {
		t.Fatalf("%d hits in an hour", used)
	}
	now = now.Add(time.Second)
	d := holder.Check(key, tier, 1, now)
	if !thinned || d.Allowed || d.Limit != most || d.RetryAfter < admitted[0].Add(time.Hour).Sub(now) {
		t.Fatalf("thinned: %v, %+v; the first hit leaves in %v", thinned, d, admitted[0].Add(time.Hour).Sub(now))
	}
	if early := holder.Check(key, tier, 1, now.Add(d.RetryAfter-time.Millisecond)); early.Allowed {
		t.Error("a millisecond less than the wait is enough")
	}
	now = now.Add(d.RetryAfter)
	if after := holder.Check(key, tier, 1, now); !after.Allowed || counted(time.Hour) >= most {
		t.Errorf("after the wait: %+v, with %d in an hour", after, counted(time.Hour))
	}
	if err := copied.Apply(0, holder.Take(0).Bytes, 0, now); err != nil {
		t.Fatal(err)
	}
	copied.Permit(0, forEver)
	want, _ := holder.Inspect(key, now)
	if got, _ := copied.Inspect(key, now); !reflect.DeepEqual(got, want) {
		t.Error("the copy has another history")
	}
	if got, want := copied.Check(key, tier, 1, now), holder.Check(key, tier, 1, now); got != want {
		t.Errorf("the copy says %+v, the holder %+v", got, want)
	}
}

// Histories from another node, or merged from two, are bounded too.
func TestReceivedHistoriesAreBounded(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	key, now := Key{ID: Identity{1, 1}}, Instant(100*24*time.Hour)
	of := func(p *timeline) []byte {
		b, _ := sharedTable(t, Config{}).Snapshot(nil, 0, 0)
		b[len(b)-1] = 1 // there is a key
		return append(p.append(appendIdentity(b, key.ID), 0), 0, 0)
	}
	table := sharedTable(t, Config{LargestLimit: MaxLimit})
	table.Permit(0, forEver)
	bounded := func(what string, units uint32) {
		t.Helper()
		s := &table.partitions[0].state
		h := s.history(s.records.find(key.ID))
		if h.entries() > 50_000 || h.total != units {
			t.Errorf("%s: %d entries, with %d units of %d", what, h.entries(), h.total, units)
		}
	}
	if err := table.Install(0, of(steadyTimeline(3*maxEntries, MaxPer, now)), 0, now); err != nil {
		t.Fatal(err)
	}
	bounded("installed", 3*maxEntries)
	table.Clear(0)
	if err := table.Install(0, of(steadyTimeline(maxEntries, MaxPer, now)), 0, now); err != nil {
		t.Fatal(err)
	}
	other := steadyTimeline(maxEntries, MaxPer, now-Instant(maxEntries)*Instant(time.Millisecond))
	s := &table.partitions[0].state
	s.mergeHistory(s.find(key.ID), other, now)
	bounded("merged", 2*maxEntries)
}
