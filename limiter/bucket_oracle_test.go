package limiter

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// A textbookBucket holds an exact fraction of tokens, and refills once a millisecond. It remembers every
// request while one may be corrected, so a refund is as if the request had always had its real cost.
type textbookBucket struct {
	rig      *kindRig
	tokens   fraction // before the requests
	at       int64
	requests []*bucketRequest
	open     int
	// inherited are the requests of other tiers, while they may overdraw the bucket. That is so for a key that
	// returns to a tier in which it has recently had an overdraft, until the engine forgets that.
	inherited []*bucketRequest
}

type bucketRequest struct {
	at          int64 // Unix ms
	cost        Cost
	mayOverdraw bool
}

func (o *textbookBucket) now() int64 { return o.rig.wall.Add(time.Millisecond - 1).UnixMilli() }

// A fraction is an exact number of tokens. It is the numerator, and the denominator is the tier's refill
// period in milliseconds.
type fraction int64

// whole returns n tokens as a fraction.
func (o *textbookBucket) whole(n int64) fraction {
	one := o.rig.tier.Kind().Refill.Per.Milliseconds()
	if n > math.MaxInt64/4/one {
		panic("too many tokens for the oracle")
	}
	return fraction(n * one)
}

// floor returns the whole tokens in f, rounded toward minus infinity.
func (o *textbookBucket) floor(f fraction) int64 {
	one := o.whole(1)
	if f < 0 {
		f -= one - 1
	}
	return int64(f / one)
}

func (o *textbookBucket) burst() fraction { return o.whole(int64(o.rig.tier.Limit())) }

// perMilli returns how many tokens a millisecond refills.
func (o *textbookBucket) perMilli() fraction { return fraction(o.rig.tier.Kind().Refill.Units) }

func (o *textbookBucket) typicalGap() time.Duration {
	refill := o.rig.tier.Kind().Refill
	return refill.Per / time.Duration(refill.Units)
}

func (o *textbookBucket) refilled(tokens fraction, ms int64) fraction {
	if fraction(ms) > (o.burst()-tokens)/o.perMilli() { // a division, because the product could overflow
		return o.burst()
	}
	return tokens + fraction(ms)*o.perMilli()
}

func (o *textbookBucket) level() fraction {
	if len(o.inherited) > 0 && !o.hasOverdraft() {
		for _, r := range o.inherited {
			r.mayOverdraw = false
		}
		o.inherited = nil
	}
	tokens, at := o.tokens, o.at
	for _, r := range o.requests {
		tokens, at = o.refilled(tokens, r.at-at), r.at
		var least fraction
		if r.mayOverdraw {
			least = -o.burst()
		}
		tokens = max(tokens-o.whole(int64(r.cost)), least)
	}
	if o.open == 0 && len(o.inherited) == 0 {
		o.tokens, o.at, o.requests = tokens, at, nil
	}
	return o.refilled(tokens, o.now()-at)
}

func (o *textbookBucket) wait(tokens fraction, cost Cost) time.Duration {
	missing := max(o.whole(int64(cost))-tokens, 0)
	return time.Duration((missing+o.perMilli()-1)/o.perMilli()) * time.Millisecond
}

func (o *textbookBucket) decide(cost Cost) Decision {
	tokens := o.level()
	d := Decision{Limit: o.rig.tier.Limit(), Remaining: uint32(max(o.floor(tokens), 0))}
	if d.Remaining < d.Limit {
		d.Reset = o.wait(tokens, Cost(d.Remaining+1))
	}
	switch wait := o.wait(tokens, cost); {
	case uint32(cost) > d.Limit:
		d.Reason = ReasonCostExceedsLimit
	case wait > 0:
		d.Reason, d.RetryAfter, d.Reset = ReasonRateLimited, wait, wait
	default:
		d.Allowed = true
	}
	return d
}

func (o *textbookBucket) count(cost Cost) func(Cost) {
	r := &bucketRequest{o.now(), cost, true}
	o.requests = append(o.requests, r)
	o.open = 0
	if set := o.rig.holder.partitions[0].sets.get(o.rig.history().record); set != nil {
		o.open = set.reservations.len()
	}
	return func(real Cost) {
		if r.cost = min(cost, real); real > cost {
			room := Cost(o.floor(o.level() + o.burst()))
			o.requests = append(o.requests, &bucketRequest{o.now(), min(real-cost, room), true})
		}
	}
}

// changeTier begins with the entries that the history still has, which is all that a new rule can know.
func (o *textbookBucket) changeTier() {
	r, h := o.rig, o.rig.history()
	o.tokens, o.at, o.requests, o.open, o.inherited = o.burst(), 0, nil, 0, nil
	if h.record == nil {
		return
	}
	mayOverdraw := o.hasOverdraft()
	for e := range h.entriesAfter(0) {
		if e.tick == h.newest {
			e.tick = h.lastHit.ceilMillis()
		}
		o.requests = append(o.requests, &bucketRequest{o.now() + e.tick - r.now.ceilMillis(), Cost(e.units), mayOverdraw})
	}
	if mayOverdraw {
		o.inherited = o.requests
	}
}

func (o *textbookBucket) hasOverdraft() bool {
	return o.rig.holder.partitions[0].hasOverdraft(o.rig.key.ID, o.rig.tier.bucket, o.rig.now)
}

// bucketSpecs refill a whole number of units in at most a second, or a unit in whole milliseconds, so that
// no summary rounds.
var bucketSpecs = []TierSpec{
	bucketSpec(2, time.Second, 40),
	bucketSpec(10, time.Minute, 10),
	bucketSpec(1, time.Second, 1),
	bucketSpec(3, time.Second, 1),
	bucketSpec(333, time.Second, 3),
	bucketSpec(9999, time.Second, 500),
	bucketSpec(400_000, time.Minute, 400_000),
	bucketSpec(1000, oneDay, 9000),
	bucketSpec(1_000_000, time.Second, 10_000_000),
	bucketSpec(100_000, time.Second, 50_000_000),
	bucketSpec(1000, time.Second, 1),
}

func newBucketTrial(r *kindRig, seed uint64) *kindTrial {
	oracle := &textbookBucket{rig: r}
	oracle.changeTier()
	return &kindTrial{kindRig: r, oracle: oracle, random: rand.New(rand.NewPCG(seed, 1)), specs: bucketSpecs}
}

func TestBucketAgainstTextbook(t *testing.T) {
	for seed := range uint64(trials(200)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			newBucketTrial(newKindRig(t, bucketSpecs[int(seed)%len(bucketSpecs)]), seed).run(2000)
		})
	}
}

func trials(n int) int {
	if testing.Short() {
		return n / 10
	}
	return n
}
