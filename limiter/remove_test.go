package limiter

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// without is history.remove done naively: it returns the entries of p without the oldest units that were admitted in
// a tick from the given one on.
func (p *timeline) without(tick int64, units uint32) *timeline {
	left := &timeline{retention: p.retention, lastHit: p.lastHit}
	for _, e := range p.entries {
		if e.tick >= tick {
			gone := min(units, e.units)
			units -= gone
			e.units -= gone
		}
		if e.units > 0 {
			left.entries = append(left.entries, e)
		}
	}
	left.clampLastHit()
	return left
}

// A history from which units are removed in place is the same as one that is written anew without them, whatever its
// entries and its length, and goes on in the same way. No chunk of it is lost.
func TestRemovedUnitsLeaveTheRest(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	table, err := NewTable(Config{Partitions: 2, MaxKeys: 10})
	if err != nil {
		t.Fatal(err)
	}
	var heights [4]int
	var seed uint64
	defer func() { t.Logf("the last seed was %d", seed) }() // checkHistory does not name it
	for seed = range uint64(1500) {
		r := rand.New(rand.NewPCG(seed, 5))
		inPlace, anew := &table.partitions[0].state, &table.partitions[1].state
		id, now := Identity{1, 1}, Instant(time.Hour)
		a, b := inPlace.history(inPlace.findOrInsert(id)), anew.history(anew.findOrInsert(id))
		retention := []uint32{1000, 60_000, 3_600_000}[r.IntN(3)]
		a.retention, b.retention = retention, retention
		maxUnits := 1 + r.IntN([]int{1, 3, 200, 200_000}[r.IntN(4)])
		gap := []time.Duration{300 * time.Microsecond, 4 * time.Millisecond, 30 * time.Millisecond}[r.IntN(3)]
		var p, q timeline
		plain := r.IntN(4) // rounds of single units first
		for round := range 1 + r.IntN(12) {
			for range r.IntN([]int{3, 20, 400}[r.IntN(3)]) {
				now = now.Add(time.Duration(r.Int64N(int64(gap))))
				units, quantum := uint32(1), []int64{1, 1, 60}[r.IntN(3)]
				if round < plain {
					now, quantum = now.Add(500*time.Microsecond), 1
				} else if r.IntN(3) == 0 {
					units += uint32(r.IntN(maxUnits))
				}
				a.add(units, quantum, now)
				b.add(units, quantum, now)
			}
			if a.total == 0 {
				continue
			}
			heights[a.height()]++
			a.copyTo(&p, 0)
			at := p.entries[len(p.entries)-1-r.IntN(min(len(p.entries), 1+r.IntN(500)))].tick
			if r.IntN(4) == 0 {
				at -= 2
			}
			units := 1 + uint32(r.IntN(2*maxUnits))
			if r.IntN(10) == 0 {
				units = a.total
			}
			want := p.without(at, units)
			if removed := a.remove(at, units); uint64(removed) != p.total()-want.total() {
				t.Fatalf("seed %d, round %d: %d units were removed, want %d", seed, round, removed, p.total()-want.total())
			}
			b.rebuild(want)
			a.copyTo(&p, 0)
			b.copyTo(&q, 0)
			if !slices.Equal(p.entries, q.entries) || len(p.entries) > 0 && p.lastHit != q.lastHit {
				t.Fatalf("seed %d, round %d: %d from %d on are removed, and the history is\n%+v, want\n%+v", seed, round, units, at, p, q)
			}
			checkHistory(t, a)
			checkHistory(t, b)
			if len(p.entries) > 0 && r.IntN(4) == 0 {
				p.entries = p.entries[r.IntN(len(p.entries)):]
				a.dropUntil(millis(p.entries[0].tick - 1))
				b.rebuild(&p)
			}
		}
		a.clear()
		b.clear()
		if inPlace.chunks.used != 0 {
			t.Fatalf("seed %d: %d chunks are left", seed, inPlace.chunks.used)
		}
	}
	if slices.Min(heights[:]) < 100 {
		t.Errorf("histories of each height: %v", heights)
	}
}

// An entry that ends a full chunk may need a further word when the next entry goes, and then all later ones move on.
func TestRemovalThatNeedsAFurtherChunk(t *testing.T) {
	s := &tableOfOne(t, MaxLimit).partitions[0].state
	h := s.history(s.findOrInsert(Identity{1, 1}))
	p, tick := &timeline{retention: 60_000}, int64(1_000)
	for i := range 10 * chunkWords {
		p.add(entry{tick, 1})
		if tick++; i == chunkWords-1 || i == chunkWords {
			tick += 20_000
		}
	}
	p.lastHit = millis(tick - 1)
	h.rebuild(p)
	at := p.entries[chunkWords].tick
	h.remove(at, 1)
	checkHistory(t, h)
	if got, want := slices.Collect(h.entriesAfter(0)), p.without(at, 1).entries; !slices.Equal(got, want) {
		t.Errorf("the entries are %v, want %v", got, want)
	}
}

// A run returns its units behind 12,000 entries with costs, and keeps them if moving the entries would take too long.
func TestRemovalIsBounded(t *testing.T) {
	s := &tableOfOne(t, MaxLimit).partitions[0].state
	h := s.history(s.findOrInsert(Identity{1, 1}))
	for tick := range int64(30_000) {
		h.add(2, 1, millis(tick))
	}
	for tick, want := range map[int64]bool{0: false, 17_000: false, 18_000: true, 30_000: true} {
		if h.canRemove(tick) != want {
			t.Errorf("units can be removed from tick %d on: %v", tick, !want)
		}
	}
}
