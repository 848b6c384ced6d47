package limiter

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// A periodCounter has a count for each period of a fixed window.
type periodCounter struct {
	rig    *kindRig
	counts map[time.Time]int64 // by the start of the period
	// period returns the current one, in the time zone of the tier.
	period func() (start, end time.Time)
}

func (o *periodCounter) per() time.Duration { return o.rig.tier.Windows()[0].Per }

func (o *periodCounter) typicalGap() time.Duration {
	return o.per() / time.Duration(o.rig.tier.Limit())
}

func (o *periodCounter) decide(cost Cost) Decision {
	limit := o.rig.tier.Limit()
	start, end := o.period()
	d := Decision{Limit: limit, Remaining: uint32(max(int64(limit)-o.counts[start], 0))}
	if d.Remaining < limit {
		d.Reset = roundUp(end.Sub(o.rig.wall))
	}
	if d.Remaining < limit && end.Nanosecond() == 0 {
		d.ResetAt, d.FixedReset = Boundary{uint32(end.Unix()), int32(offsetOf(end))}, true
	}
	switch {
	case uint32(cost) > limit:
		d.Reason = ReasonCostExceedsLimit
	case uint32(cost) > d.Remaining:
		d.Reason, d.RetryAfter = ReasonRateLimited, d.Reset
	default:
		d.Allowed = true
	}
	return d
}

func (o *periodCounter) count(cost Cost) func(Cost) {
	start, _ := o.period()
	o.counts[start] += int64(cost)
	return func(real Cost) { o.counts[start] += int64(real) - int64(cost) }
}

// changeTier keeps the count, because the tiers of one trial differ only in their limits.
func (o *periodCounter) changeTier() {}

func TestFixedWindowAgainstCounter(t *testing.T) {
	periods := []time.Duration{MinPer, 250 * time.Millisecond, time.Second, 10 * time.Second, 15 * time.Minute, FixedCycle}
	for seed := range uint64(trials(300)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			var specs []TierSpec
			for _, limit := range []uint32{1, 3, 200, 20_000, 10_000_000} {
				specs = append(specs, fixedSpec(limit, periods[int(seed)%len(periods)]))
			}
			r := newKindRig(t, specs[int(seed)%len(specs)])
			oracle := &periodCounter{rig: r, counts: map[time.Time]int64{}}
			oracle.period = func() (start, end time.Time) {
				start = r.wall.Truncate(oracle.per())
				return start, start.Add(oracle.per())
			}
			trial := kindTrial{kindRig: r, oracle: oracle, random: rand.New(rand.NewPCG(seed, 2)), specs: specs}
			trial.run(2000)
		})
	}
}
