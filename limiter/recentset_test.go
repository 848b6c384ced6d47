package limiter

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testrand"
)

// randomEntry returns an entry of shard 0.
func randomEntry(r *rand.Rand) recentEntry { return recentEntry{tag: r.Uint64() | 1} }

// The set grows, fills up, and lives through the wraparound of its clock.
func TestRecentSetEqualsAMap(t *testing.T) {
	r, set := testrand.New(t), newRecentSet()
	set.maxPages = 2
	var entries []recentEntry
	expiries := map[recentEntry]Instant{}
	now, full := millis(1<<32-20_000), 0
	for step := range 100_000 {
		now += millis(r.Int64N(5+int64(step/20_000%2)*10) / 4)
		e := randomEntry(r)
		entries = append(entries, e)
		if _, isFull := set.add(e, now); !isFull {
			expiries[e] = now.Add(RepeatWindow)
		} else {
			full++
		}
		e = entries[len(entries)-1-r.IntN(min(len(entries), 30_000))]
		if r.IntN(10) == 0 {
			set.remove(e)
			delete(expiries, e)
		}
		if got, want := set.has(e, now), now < expiries[e]; got != want {
			t.Fatalf("step %d: has is %t, want %t", step, got, want)
		}
	}
	if full == 0 || set.bytes() != 128<<10 {
		t.Errorf("%d entries found no room, and the set has %d bytes", full, set.bytes())
	}
}

// These are the figures of docs/sizing.md, measured on one shard.
func TestRecentSetMemory(t *testing.T) {
	r := testrand.New(t)
	for _, perSecond := range []int64{10_000, 35_000, 70_000, 130_000, 450_000} {
		set := newRecentSet()
		for now := Instant(1); now < Instant(30*time.Second); now += Instant(time.Second) * recentShards / Instant(perSecond) {
			if _, full := set.add(randomEntry(r), now); full {
				t.Fatalf("%d checks a second: no room", perSecond)
			}
		}
		if bytes := set.bytes() * recentShards; bytes > min(300*perSecond, 64<<20) {
			t.Errorf("%d checks a second take %d bytes", perSecond, bytes)
		}
	}
}
