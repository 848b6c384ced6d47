package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

func TestANodeDecidesBetweenRepeatedPauses(t *testing.T) {
	const ms = time.Millisecond
	var p pauses
	now := limiter.Instant(ms)
	p.tick(now)
	for i, step := range []struct{ ran, refusal time.Duration }{
		{0, 100 * ms}, // the first pause
		{0, 10 * ms},
		{100 * ms, 25 * ms},
		{time.Second, 100 * ms},
	} {
		for range step.ran / ownership.TickInterval {
			now = now.Add(ownership.TickInterval)
			p.tick(now)
		}
		now = now.Add(300 * ms)
		p.tick(now)
		if end := now.Add(step.refusal); !p.refusing(end-1) || p.refusing(end) {
			t.Errorf("pause %d: calls are refused for %v, want %v", i, limiter.Instant(p.until.Load()).Sub(now), step.refusal)
		}
	}
}

func TestAPatientCallOutlastsTheRefusalAfterAPause(t *testing.T) {
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 10, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		timeout, givesUp, took time.Duration
		counted                int
	}{
		"patient":  {timeout: 30 * time.Second, givesUp: time.Minute, took: refuseAfter, counted: 1},
		"hasty":    {timeout: 500 * time.Millisecond, givesUp: time.Minute},
		"canceled": {timeout: 30 * time.Second, givesUp: refuseAfter / 2, took: refuseAfter / 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := holderOf(t, tier)
			start, origin := n.Clock(), time.Now()
			n.Clock = func() limiter.Instant { return start.Add(time.Since(origin)) }
			n.pauses.refuse(start)
			close(*n.routesChanged.Load()) // as when the pause has ended the permits
			ctx, cancel := context.WithTimeout(t.Context(), c.givesUp)
			defer cancel()
			a := n.Ask(ctx, []*peer.Call{{Kind: peer.Check, Of: tier, Cost: 1, HasCost: true, Deadline: start.Add(c.timeout)}})[0]
			if took := time.Since(origin); took != c.took || n.table.Keys() != c.counted || a.Undecided != (c.counted == 0) {
				t.Errorf("%s: got %+v after %v, and %d keys", name, a, took, n.table.Keys())
			}
		})
	}
}
