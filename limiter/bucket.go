package limiter

import (
	"fmt"
	"math/bits"
	"time"
)

// This file has the arithmetic of a token bucket. bucketcount.go decides and counts with it.
//
// A bucket has no state of its own. Its level follows from replaying the key's ordinary history: each
// entry takes its units, and the time between two entries refills some. So copies, files, merges and
// refunds treat a bucket like any other history.
//
// A bucket's clock runs in whole milliseconds, and all arithmetic is in integers, so errors don't add up.

// A bucket is the rule of a token bucket. It is immutable.
//
// Amounts are measured in drops: a unit is perUnit drops, and a millisecond refills perMilli of them.
type bucket struct {
	perUnit, perMilli int64 // without a common factor
	capacity          int64 // the burst in drops
	fill              int64 // ms: how long the empty bucket takes to fill, rounded up

	// grace is by how many milliseconds a summary may be moved back, to a tick at which the debt is a whole
	// number of units.
	grace int64
	// longestBusy is how many drops may be taken since the bucket was last full. Then the history needs
	// a summary, or the start of that time might expire or be trimmed while it still matters.
	longestBusy int64
	// refundWindow is for how many milliseconds a lease can give units back to the bucket.
	refundWindow int64
	// The history is kept for so many milliseconds, without and with leases that can give units back.
	retention, refundRetention int64

	rule Identity // a hash of the rate and the burst
}

const (
	// busyFills is for how many fill times a history must cover the time since the bucket was last full. An
	// overdrawn bucket needs two to fill again. The third keeps summaries rare.
	busyFills = 3
	maxGrace  = 1000 // ms
	// retentionSlack is how many milliseconds longer a history is kept, because a copy's ticks differ a little.
	retentionSlack = 100
)

func newBucket(refill Rate, burst uint32) *bucket {
	per, units := refill.Per.Milliseconds(), int64(refill.Units)
	common := gcd(per, units)
	b := &bucket{perUnit: per / common, perMilli: units / common}
	b.rule = shiftOf(fmt.Sprintf("sluice bucket v1 %d %d %d", refill.Units, per, burst))
	b.capacity = int64(burst) * b.perUnit
	b.fill = ceilDiv(b.capacity, b.perMilli)
	b.grace = min(maxGrace, MaxLimit/10*b.perUnit/b.perMilli)
	b.retention = slidingRetention(busyFills*b.fill + b.grace + retentionSlack)
	b.longestBusy = min(busyFills*b.capacity+b.grace*b.perMilli, (b.retention-retentionSlack)*b.perMilli)
	b.refundRetention = slidingRetention(b.retention + max(b.fill, MaxTTL.Milliseconds()))
	b.refundWindow = max(b.refundRetention-b.retention, MaxTTL.Milliseconds())
	return b
}

// mostUnits returns how many units a history must be able to keep for the bucket.
func (b *bucket) mostUnits() uint32 {
	return uint32(min((b.refundRetention*b.perMilli+2*b.capacity)/b.perUnit, MaxLimit))
}

// A level says how much is missing from a bucket at one tick.
type level struct {
	tick  int64 // ms
	debt  int64 // drops; 0: the bucket is full
	since int64 // ms: the tick at which the bucket was last full
}

// at returns the level at another tick. That may be a little before l.tick, because a history that comes
// from another node can have hits in this node's future.
func (b *bucket) at(l level, tick int64) level {
	debt := l.debt - min(tick-l.tick, 2*b.fill)*b.perMilli // no debt outlasts two fills
	if debt <= 0 {
		return level{tick: tick, since: tick}
	}
	return level{tick, debt, l.since}
}

// after returns the level after the units of e are taken. What would exceed a debt of ceiling is forgiven.
func (b *bucket) after(l level, e entry, ceiling int64) level {
	l = b.at(l, e.tick)
	l.debt = min(l.debt+int64(min(e.units, MaxLimit))*b.perUnit, ceiling)
	return l
}

// used returns a debt in whole units, rounded up.
func (b *bucket) used(debt int64) uint32 { return uint32(min(ceilDiv(debt, b.perUnit), maxTotal)) }

// wait returns how long it takes until the given number of units is available, starting from debt.
func (b *bucket) wait(debt int64, units uint32) time.Duration {
	missing := max(debt+int64(units)*b.perUnit-b.capacity, 0)
	return time.Duration(ceilDiv(missing, b.perMilli)) * time.Millisecond
}

// losslessQuantum returns the length in milliseconds of the ticks in which a bucket with this debt can
// count. Dating a hit later changes no level, as long as the bucket would not have filled by then. Long
// ticks keep the history of a busy bucket short.
func (b *bucket) losslessQuantum(debt int64) int64 {
	if debt < 2*b.perMilli {
		return 1
	}
	longest := max(min(debt/b.perMilli, b.fill/32, maxQuantum), 1)
	return 1 << (bits.Len64(uint64(longest)) - 1)
}

// coarseQuantum returns the quantum for a history that leases keep long. It can make a bucket that is
// almost full look emptier, by up to a 250th of the burst.
func (b *bucket) coarseQuantum() int64 { return min(max(b.fill/maxLate, 1), maxQuantum) }

// head returns the one entry that leaves the bucket at the level l, which is not full. The entry is dated
// when the unit that is now refilling began to. If that was between two ticks, it is not exact, and leaves
// the bucket emptier by less than a millisecond's refill.
func (b *bucket) head(l level) (e entry, exact bool) {
	units := b.used(l.debt)
	refilled := int64(units)*b.perUnit - l.debt
	return entry{l.tick - refilled/b.perMilli, units}, refilled%b.perMilli == 0
}

func ceilDiv(n, by int64) int64 { return (n + by - 1) / by }

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
