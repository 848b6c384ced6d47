package decide

import (
	"testing"

	"github.com/overten/sluice/limiter"
)

func TestFoldPrefersNumbersToNoLimit(t *testing.T) {
	unlimited := Result{Decision: limiter.Decision{Allowed: true}, Lease: &Lease{Granted: true, InUse: 9}}
	limited := Result{Decision: limiter.Decision{Allowed: true, Limit: 5, Remaining: 4}, Lease: &Lease{Granted: true, InUse: 1, Limit: 2}}
	for _, pair := range [][2]Result{{unlimited, limited}, {limited, unlimited}} {
		r := pair[0]
		if r.fold(&pair[1], nil); r.Limit != 5 || r.Remaining != 4 || *r.Lease != *limited.Lease {
			t.Errorf("got %+v with %+v", r.Decision, r.Lease)
		}
	}
}

func TestFoldKeepsADeniedMeterWithoutALimit(t *testing.T) {
	for _, keyDenies := range []bool{false, true} {
		denial := limiter.Decision{Reason: limiter.ReasonCostExceedsLimit}
		room := limiter.Decision{Allowed: true, Limit: 5, Remaining: 4}
		r := Result{Decision: room, Meters: limiter.Meters{{Name: "exports", Decision: room}}}
		other := Result{Decision: denial, Meters: limiter.Meters{{Name: "exports", Decision: denial}}}
		if keyDenies {
			r, other = other, r
		}
		if r.fold(&other, nil); r.Allowed || r.Meters[0].Decision != denial {
			t.Errorf("got %+v with %+v", r.Decision, r.Meters)
		}
	}
}

func TestFoldReportsTheSmallerReservation(t *testing.T) {
	reserved := func(units limiter.Cost, remaining uint32) Result {
		d := limiter.Decision{Allowed: true, Limit: 1000, Remaining: remaining}
		return Result{Decision: d, Meters: limiter.Meters{{Name: "tokens", Cost: units, Fitted: true, Decision: d}}}
	}
	r := reserved(500, 10)
	if r.fold(new(reserved(200, 300)), nil); r.Meters[0].Cost != 200 || r.Meters[0].Remaining != 10 {
		t.Errorf("got %+v", r.Meters[0])
	}
}
