package cluster

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

// deniedFor returns the answer that nothing is left for so long.
func deniedFor(wait time.Duration) *peer.Answer {
	return &peer.Answer{Decision: limiter.Decision{Reason: limiter.ReasonRateLimited, Exactness: limiter.Exact, RetryAfter: wait, Reset: wait}}
}

// The holder decides at some time between the asking and the answer. A denial ends as if that was early, and its waits are as if
// that was late.
func TestDenialsEndEarlyAndWaitLong(t *testing.T) {
	const ms = time.Millisecond
	c, asked := &peer.Call{Kind: peer.Check, Tier: "t", Cost: 1}, limiter.Instant(time.Hour)
	for _, tt := range []struct{ wait, took, after, want time.Duration }{ // want 0: not repeated
		{400 * ms, 0, 100 * ms, 300 * ms},
		{400 * ms, 0, 400 * ms, 0},
		{time.Minute, 0, maxRepeatedFor, 0},
		{time.Second, 300 * ms, 299 * ms, time.Second},
		{time.Second, 300 * ms, 999*ms + 1, 301 * ms},
		{time.Second, 300 * ms, time.Second, 0},
		{limiter.PendingWait, 0, 0, limiter.PendingWait},
	} {
		var d denials
		d.note(c, deniedFor(tt.wait), asked, asked.Add(tt.took), true)
		if got, ok := d.find(c, asked.Add(tt.after)); ok != (tt.want > 0) || got.Decision.RetryAfter != tt.want || got.Decision.Reset != tt.want {
			t.Errorf("%+v: %+v, %v", tt, got, ok)
		}
	}
}

func TestCachedDenialKeepsItsEarlyRetry(t *testing.T) {
	for early, want := range map[time.Duration]time.Duration{0: 0, time.Millisecond: time.Millisecond, time.Second: time.Second / 2} {
		var d denials
		c, a := &peer.Call{Kind: peer.Check, Tier: "t", Cost: 1}, deniedFor(time.Hour)
		a.Decision.EarlyRetryAfter = early
		d.note(c, a, 0, 0, true)
		if got, ok := d.find(c, limiter.Instant(time.Second/2)); !ok || got.Decision.EarlyRetryAfter != want {
			t.Errorf("%+v, %v, want an early retry after %v", got, ok, want)
		}
	}
}

func TestDenialIsRepeatedWithItsWindows(t *testing.T) {
	plain, explained := &peer.Call{Kind: peer.Check, Tier: "t", Cost: 1}, &peer.Call{Kind: peer.Check, Tier: "t", Cost: 1, Explain: true}
	var d denials
	d.note(plain, deniedFor(time.Minute), 0, 0, true)
	if got, ok := d.find(explained, 0); ok {
		t.Errorf("a denial without windows answers a call with Explain: %+v", got)
	}
	a := deniedFor(time.Minute)
	a.Windows = []limiter.WindowState{{Used: 9, Reset: time.Hour}, {Used: 5, Reset: time.Minute, RetryAfter: time.Minute}}
	d.note(explained, a, 0, 0, true)
	clear(a.Windows)
	const passed = 400 * time.Millisecond
	want := []limiter.WindowState{{Used: 9, Reset: time.Hour - passed}, {Used: 5, Reset: time.Minute - passed, RetryAfter: time.Minute - passed}}
	for range 2 {
		if got, _ := d.find(explained, limiter.Instant(passed)); !slices.Equal(got.Windows, want) {
			t.Errorf("got %+v, want %+v", got.Windows, want)
		}
	}
	if got, ok := d.find(plain, 0); !ok || got.Windows != nil {
		t.Errorf("without Explain: %+v, %v", got, ok)
	}
	if got, ok := d.find(&peer.Call{Kind: peer.Check, Tier: "t", Explain: true}, 0); ok {
		t.Errorf("a read of usage gets %+v", got)
	}
}

func TestProvisionalDenialsAreNotCached(t *testing.T) {
	var d denials
	c, a := &peer.Call{Kind: peer.Check, Tier: "t", Cost: 1}, deniedFor(limiter.PendingWait)
	a.Decision.FullRetryAfter = time.Minute
	d.note(c, a, 0, 0, true)
	if got, ok := d.find(c, 0); ok {
		t.Errorf("cached: %+v", got)
	}
}

func TestACheckThatMayBeARepeatGetsNoCachedDenial(t *testing.T) {
	c := &peer.Call{Kind: peer.Check, Tier: "t", Cost: 1, CheckID: limiter.CheckIDOf(1, 2)}
	for name, tt := range map[string]struct {
		wait, every, cachedFrom time.Duration
	}{
		"the key stays at its limit":     {time.Hour, time.Second, limiter.RepeatWindow},
		"units come free between checks": {time.Second / 2, time.Second, time.Hour},
		"this node sees few checks":      {time.Hour, 3 * time.Second, time.Hour},
	} {
		var d denials
		for passed := time.Duration(0); passed < 10*time.Second; passed += tt.every {
			now := limiter.Instant(time.Hour + passed)
			d.note(c, deniedFor(tt.wait), now, now, true)
			if _, cached := d.find(c, now); cached != (passed >= tt.cachedFrom) {
				t.Errorf("%s: after %v, cached is %t", name, passed, cached)
			}
		}
	}
}

// A settlement ends the key's denials, also one that was decided before it and comes later.
func TestDenialsEndWithASettlement(t *testing.T) {
	var d denials
	c := &peer.Call{Kind: peer.Check, Tier: "t", Cost: 1}
	other := &peer.Call{Kind: peer.Check, Key: limiter.Key{ID: limiter.IdentityOf(0, 4)}, Tier: "t", Cost: 1}
	d.note(c, deniedFor(time.Minute), 0, 0, true)
	d.note(other, deniedFor(time.Minute), 0, 0, true)
	d.note(&peer.Call{Kind: peer.Release}, &peer.Answer{Settled: true}, 1, 2, true)
	d.note(c, deniedFor(time.Minute), 1, 3, true)
	if got, ok := d.find(c, 4); ok {
		t.Errorf("denied with what was left before: %+v", got)
	}
	if _, ok := d.find(other, 4); !ok {
		t.Error("the denial of another key is forgotten")
	}
	d.note(c, deniedFor(time.Minute), 3, 4, true)
	if _, ok := d.find(c, 5); !ok {
		t.Error("a later denial is not remembered")
	}
}

// Two nodes forward random checks: each denial that one repeats is what the holder's table says. With one node the key also
// changes between tiers.
func TestRepeatedDenialsAreWhatTheHolderSays(t *testing.T) {
	var tiers []*limiter.Tier
	for name, windows := range [][]limiter.Window{
		{{Limit: 20, Per: 2 * time.Second}},
		{{Limit: 5, Per: 500 * time.Millisecond}, {Limit: 12, Per: 2 * time.Second}},
	} {
		tier, err := limiter.NewTier(limiter.TierSpec{Name: string(rune('a' + name)), Windows: windows})
		if err != nil {
			t.Fatal(err)
		}
		tiers = append(tiers, tier)
	}
	const seeds = 60
	repeated := 0
	for seed := range uint64(seeds) {
		table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10, LargestLimit: 20})
		if err != nil {
			t.Fatal(err)
		}
		nodes, asked := make([]denials, 1), tiers
		if seed%3 < 2 {
			nodes, asked = make([]denials, 2), tiers[seed%3:][:1]
		}
		random, now := rand.New(rand.NewPCG(seed, 0)), limiter.Instant(time.Hour)
		for step := range 500 {
			now = now.Add(time.Duration(random.IntN(40)) * time.Millisecond)
			node, tier := &nodes[random.IntN(len(nodes))], asked[random.IntN(len(asked))]
			c := &peer.Call{Kind: peer.Check, Key: limiter.Key{ID: limiter.IdentityOf(1, 2)}, Tier: tier.Ref(), Cost: random.Uint32N(5)}
			want := table.Check(c.Key, tier, limiter.Cost(c.Cost), now)
			got, ok := node.find(c, now)
			if !ok {
				node.note(c, &peer.Answer{Decision: want}, now, now, true)
				continue
			}
			if repeated++; got.Decision != want {
				t.Fatalf("seed %d, step %d, cost %d: repeated %+v, the holder says %+v", seed, step, c.Cost, got, want)
			}
		}
	}
	if repeated < 20*seeds {
		t.Errorf("only %d denials were repeated", repeated)
	}
}

// A flood on a key that has nothing left stays at the node that is asked, until that node resets the key.
func TestDenialIsRepeatedUntilAReset(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		n := l.nodes[0]
		away := 0
		for n.route(limiter.PartitionID(away)).Held {
			away++
		}
		l.decided(n, away, peer.Call{Kind: peer.Check, Cost: 10})
		testwait.Until(t, "the denial is repeated", func() bool {
			a, _ := l.decided(n, away, peer.Call{Kind: peer.Check, Cost: 1})
			return !a.Decision.Allowed && !a.Forwarded
		})
		if found, err := n.Operator().Reset(t.Context(), limiter.Key{Partition: limiter.PartitionID(away)}); !found || err != nil {
			t.Fatalf("Reset = %v, %v", found, err)
		}
		if a, _ := l.decided(n, away, peer.Call{Kind: peer.Check, Cost: 1}); !a.Decision.Allowed {
			t.Errorf("after the reset: %+v", a.Decision)
		}
	})
}

func TestAReleaseWithAFailedMeterForgetsTheDenial(t *testing.T) {
	var d denials
	c := &peer.Call{Kind: peer.Check, Tier: "t", Cost: 1}
	d.note(c, deniedFor(time.Minute), 0, 0, true)
	failed := limiter.Meters{{Name: "tokens", Cost: 1, Exactness: limiter.Degraded}}
	d.note(&peer.Call{Kind: peer.Release, Meters: failed}, &peer.Answer{Released: true, Meters: failed}, 1, 2, true)
	if got, ok := d.find(c, 3); ok {
		t.Errorf("the denial is repeated after the cost was given back: %+v", got)
	}
}
