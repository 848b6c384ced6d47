package metrics

import (
	"sync/atomic"

	"github.com/overten/sluice/limiter"
)

// The sizes of the counters' arrays. They are powers of two, so that the remainder is cheap. An index is always taken as a
// remainder, as the value may come from another node and be out of range.
const (
	reasons = limiter.MaxReasons
	degrees = 4
)

// outcomes are counters by reason and exactness.
type outcomes [reasons][degrees]atomic.Uint64

// A Tier has the counters of one tier. It is safe for concurrent use.
type Tier struct {
	each [stripes]struct {
		checks, acquisitions outcomes
		shadowed             [shadowedCalls][reasons]atomic.Uint64
	}
	meters atomic.Pointer[Meter] // the first of a list, which only grows at its front
}

// A ShadowedCall is a kind of call that a shadow tier can allow in place of a denial.
type ShadowedCall uint8

// The kinds of calls.
const (
	ShadowedCheck ShadowedCall = iota
	ShadowedAcquisition
	shadowedCalls
)

var shadowedNames = [shadowedCalls]string{"check", "acquire"}

// Shadowed returns the counter of calls that were allowed because the tier is a shadow tier. denied is the reason why
// another tier would have denied them.
func (t *Tier) Shadowed(s Stripe, call ShadowedCall, denied limiter.Reason) *atomic.Uint64 {
	return &t.each[s%stripes].shadowed[call][denied%reasons]
}

// Checks returns the counter of checks with the reason and exactness of d.
func (t *Tier) Checks(s Stripe, d *limiter.Decision) *atomic.Uint64 {
	return &t.each[s%stripes].checks[d.Reason%reasons][d.Exactness%degrees]
}

// Acquisitions returns the counter of acquisitions with this reason and exactness.
func (t *Tier) Acquisitions(s Stripe, reason limiter.Reason, exactness limiter.Exactness) *atomic.Uint64 {
	return &t.each[s%stripes].acquisitions[reason%reasons][exactness%degrees]
}

// Denials returns how many checks and acquisitions were denied for the reason why. It counts from the node's start, without what
// a Tally has not flushed.
func (t *Tier) Denials(why limiter.Reason) (n uint64) {
	for e := range limiter.Exactness(degrees) {
		d := &limiter.Decision{Reason: why, Exactness: e}
		n += sumStripes(func(s Stripe) *atomic.Uint64 { return t.Checks(s, d) })
		n += sumStripes(func(s Stripe) *atomic.Uint64 { return t.Acquisitions(s, why, e) })
	}
	return n
}

// A Tally adds many decisions of one call to their counters. Consecutive decisions often have the same counter, and
// then the Tally adds them in one step. The zero Tally is ready. Call Flush at the end. A Tally is for one goroutine.
type Tally struct {
	counter *atomic.Uint64
	n       uint64 // not yet added to counter
}

// Add counts one decision for counter, which must not be nil. The counter gets it only at the next Flush, or when Add is called
// with another counter.
func (t *Tally) Add(counter *atomic.Uint64) {
	if counter != t.counter {
		t.Flush()
		t.counter = counter
	}
	t.n++
}

// Flush adds what the counters do not have yet. The Tally can be used again.
func (t *Tally) Flush() {
	if t.n > 0 {
		t.counter.Add(t.n)
		t.n = 0
	}
}
