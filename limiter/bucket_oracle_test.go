package limiter

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"
	"time"
)

// A textbookBucket holds an exact fraction of tokens, and refills once a millisecond. It remembers every
// request while one may be corrected, so a refund is as if the request had always had its real cost.
type textbookBucket struct {
	rig      *kindRig
	tokens   *big.Rat // before the requests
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

func (o *textbookBucket) burst() *big.Rat { return big.NewRat(int64(o.rig.tier.Limit()), 1) }

// perMilli returns how many tokens a millisecond refills.
func (o *textbookBucket) perMilli() *big.Rat {
	refill := o.rig.tier.Kind().Refill
	return big.NewRat(int64(refill.Units), refill.Per.Milliseconds())
}

func (o *textbookBucket) typicalGap() time.Duration {
	refill := o.rig.tier.Kind().Refill
	return refill.Per / time.Duration(refill.Units)
}

func (o *textbookBucket) refilled(tokens *big.Rat, ms int64) *big.Rat {
	more := new(big.Rat).Mul(o.perMilli(), big.NewRat(ms, 1))
	if more.Add(more, tokens); more.Cmp(o.burst()) > 0 {
		return o.burst()
	}
	return more
}

func (o *textbookBucket) level() *big.Rat {
	if len(o.inherited) > 0 && !o.hasOverdraft() {
		for _, r := range o.inherited {
			r.mayOverdraw = false
		}
		o.inherited = nil
	}
	tokens, at := o.tokens, o.at
	for _, r := range o.requests {
		tokens, at = o.refilled(tokens, r.at-at), r.at
		tokens.Sub(tokens, big.NewRat(int64(r.cost), 1))
		least := new(big.Rat)
		if r.mayOverdraw {
			least.Neg(o.burst())
		}
		if tokens.Cmp(least) < 0 {
			tokens = least
		}
	}
	if o.open == 0 && len(o.inherited) == 0 {
		o.tokens, o.at, o.requests = tokens, at, nil
	}
	return o.refilled(tokens, o.now()-at)
}

func (o *textbookBucket) wait(tokens *big.Rat, cost Cost) time.Duration {
	missing := new(big.Rat).Sub(big.NewRat(int64(cost), 1), tokens)
	if missing.Sign() <= 0 {
		return 0
	}
	ms := missing.Quo(missing, o.perMilli())
	return time.Duration(-floorOf(ms.Neg(ms))) * time.Millisecond
}

func floorOf(r *big.Rat) int64 { return new(big.Int).Div(r.Num(), r.Denom()).Int64() }

func (o *textbookBucket) decide(cost Cost) Decision {
	tokens := o.level()
	d := Decision{Limit: o.rig.tier.Limit(), Remaining: uint32(max(floorOf(tokens), 0))}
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
			room := Cost(floorOf(new(big.Rat).Add(o.level(), o.burst())))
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
