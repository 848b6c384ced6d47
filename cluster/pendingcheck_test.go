package cluster

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A pendingCheckTest is a table with room for two records, and a tier of 10 requests and 100 tokens.
type pendingCheckTest struct {
	Alone
	t    *testing.T
	tier *limiter.Tier
}

func newPendingCheckTest(t *testing.T, mode limiter.WhenFull) *pendingCheckTest {
	tier, err := limiter.NewTier(limiter.TierSpec{
		Name: "t", Windows: []limiter.Window{{Limit: 10, Per: time.Minute}},
		Meters: []limiter.MeterSpec{{Name: "tokens", Windows: []limiter.Window{{Limit: 100, Per: time.Minute}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 2, WhenFull: mode})
	if err != nil {
		t.Fatal(err)
	}
	return &pendingCheckTest{Alone{table, func() limiter.Instant { return limiter.Instant(1000 * time.Hour) }}, t, tier}
}

func (p *pendingCheckTest) check(id uint64, cost uint32, tokens limiter.Cost) *peer.Call {
	return &peer.Call{Kind: peer.Check, Key: groupKey(id), Of: p.tier, Cost: cost, Meters: limiter.Meters{{Name: "tokens", Cost: tokens}}}
}

func (p *pendingCheckTest) ask(c *peer.Call) peer.Answer {
	return p.Ask(p.t.Context(), []*peer.Call{c})[0]
}

// giveBack makes the release that nodes of all versions send for a pending call.
func (p *pendingCheckTest) giveBack(c *peer.Call) {
	p.ask(peer.CancelCall(c))
}

func (p *pendingCheckTest) expectLeft(id uint64, requests, tokens uint32) {
	p.t.Helper()
	if a := p.ask(p.check(id, 0, 0)); a.Decision.Remaining != requests || a.Meters[0].Remaining != tokens {
		p.t.Errorf("%d requests and %d tokens are left, want %d and %d", a.Decision.Remaining, a.Meters[0].Remaining, requests, tokens)
	}
}

// With --when-full open, a known key is counted although its meter has no room.
func TestAPendingCheckCountsAKnownKeyInAFullTable(t *testing.T) {
	p := newPendingCheckTest(t, limiter.Open)
	p.ask(p.check(1, 1, 0))
	p.ask(p.check(2, 1, 0))
	var last *peer.Call
	passed := 1
	for range 20 {
		if c := peer.PendingCall(p.check(1, 1, 5)); p.ask(c).Grant.Granted {
			passed, last = passed+1, c
		}
	}
	if passed != 10 {
		t.Errorf("%d requests passed a limit of 10", passed)
	}
	p.giveBack(last)
	p.expectLeft(1, 1, 100)
}

// A key that is counted only by its meter gets no record, neither by the check nor by giving it back.
func TestAPendingCheckOfAMeterNeedsNoRecordForTheKey(t *testing.T) {
	p := newPendingCheckTest(t, limiter.Closed)
	p.ask(p.check(1, 0, 5))
	p.ask(p.check(2, 1, 0))
	c := peer.PendingCall(p.check(1, 0, 20))
	if g := p.ask(c).Grant; !g.Granted || g.Nonce == 0 {
		t.Fatalf("got %+v", g)
	}
	p.expectLeft(1, 10, 75)
	for range 2 {
		p.giveBack(c)
		p.expectLeft(1, 10, 95)
	}
	if keys := p.Table.Keys(); keys != 2 {
		t.Errorf("a table for 2 keys has %d", keys)
	}
}

// Once another call has joined a pending reservation, the first call can't give its meters back.
func TestAJoinedReservationKeepsItsMeters(t *testing.T) {
	p := newPendingCheckTest(t, limiter.Closed)
	first := peer.PendingCall(p.check(1, 1, 20))
	first.RunID, first.Nonce = "run", 1
	second := *first
	second.Nonce, second.Pending = 2, false
	p.Table.SetEpoch(0, 1) // as in a cluster, where a lease's nonce differs from that of its call
	p.ask(first)
	p.ask(&second)
	p.giveBack(first)
	p.expectLeft(1, 9, 80)
}
