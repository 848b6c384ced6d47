package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

func TestADenialWithMetersAnswersOnlyTheSameCall(t *testing.T) {
	search, tokens := limiter.Meter{Name: "search", Cost: 1}, limiter.Meter{Name: "tokens", Cost: 1}
	check := func(cost uint32, meters ...limiter.Meter) *peer.Call {
		return &peer.Call{Kind: peer.Check, Tier: "std", Cost: cost, Meters: meters}
	}
	remembering := func(c *peer.Call) *denials {
		limited := limiter.Decision{Reason: limiter.ReasonRateLimited, Limit: 1, RetryAfter: time.Minute, Reset: time.Minute}
		a := peer.Answer{Decision: limited, Meters: slices.Clone(c.Meters)}
		for i := range a.Meters {
			a.Meters[i].Decision = limited
		}
		d := new(denials)
		d.note(c, &a, 0, 0, true)
		return d
	}
	calls := []*peer.Call{check(1), check(1, search), check(0, search), check(1, tokens), check(1, search, tokens), check(1, limiter.Meter{Name: "search"})}
	const later = 100 * time.Millisecond
	for i, denied := range calls {
		d := remembering(denied)
		for j, c := range calls {
			a, known := d.find(c, limiter.Instant(later))
			if known != (i == j) || known && (a.Decision.RetryAfter != time.Minute-later || i > 0 && a.Meters.Denier(&a.Decision) == nil) {
				t.Errorf("call %d after the denial of call %d: %v, %+v", j, i, known, a)
			}
		}
	}
	costly := check(1, limiter.Meter{Name: "tokens", Cost: 2})
	if _, known := remembering(costly).find(costly, 0); known {
		t.Error("the denial of two units is repeated")
	}
}

func TestAnAnswerWithoutMetersDecidesNothing(t *testing.T) {
	meters := limiter.Meters{{Name: "tokens", Cost: 5}}
	if a := withMeters(peer.Answer{Decision: limiter.Decision{Allowed: true}}, &peer.Call{Kind: peer.Check, Meters: meters}); !a.Unknown || a.Decision.Allowed {
		t.Errorf("a check: %+v", a)
	}
	if a := withMeters(peer.Answer{Released: true}, &peer.Call{Kind: peer.Release, Meters: meters}); !a.Released || len(a.Meters) > 0 {
		t.Errorf("a release: %+v", a)
	}
}

func TestARenewalAllocatesNoAnswer(t *testing.T) {
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 1})
	if err != nil {
		t.Fatal(err)
	}
	c := &peer.Call{Kind: peer.Renew, TTL: time.Second}
	if n := testing.AllocsPerRun(100, func() { decideCall(table, c, nil, 1, new(peer.Answer)) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
