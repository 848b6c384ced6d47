package limiter

import (
	"math/bits"
	"slices"
	"sync/atomic"
	"time"
)

// longPeriod is the longest period, in milliseconds, whose windows count each hit to the millisecond.
const longPeriod = 60_000

// periods are the periods of more than a minute that a table's histories must serve. They are safe for concurrent use.
//
// Callers may bring limits with any period, so only maxPeriods are told apart. From then on histories serve all periods:
// a window that still counts a hit is longer than the hit is old, so a hit may count too long by a 250th of its age. That
// keeps the promise of thin.go for every window, and a history has up to 60 chunks of old entries for each time that its
// longest period is e times a minute: 460 for a day, where that period alone needs 60.
type periods struct {
	ms atomic.Pointer[[]int64] // see list; immutable; nil: there are none
	// counted has the longest periods of tiers, in milliseconds, of which the table itself has counted a request: at most
	// maxPeriods, in no order. It is immutable; nil: there are none. See ofCopied.
	counted atomic.Pointer[[]int64]
}

// maxPeriods is how many periods a table tells apart.
const maxPeriods = 16

// allPeriods stands for all periods of more than a minute. It must not be changed.
var allPeriods = []int64{0}

// areAll reports whether a list of periods is allPeriods.
func areAll(list []int64) bool { return len(list) == 1 && list[0] == 0 }

// enoughForAll is thinning.enough for allPeriods: at least enoughChunks times the logarithm of the retention in minutes.
func enoughForAll(retention int64) uint32 {
	const each = enoughChunks * 7 / 10 // for a retention of twice the length: ln 2 is 0.69
	return each * uint32(bits.Len64(uint64(retention/longPeriod)))
}

// list returns the periods in milliseconds, ascending, or allPeriods. It must not be changed.
func (p *periods) list() []int64 {
	if all := p.ms.Load(); all != nil {
		return *all
	}
	return nil
}

// with adds to p those periods of tier's windows that are longer than a minute, unless p has them. It returns all periods in p as
// list does. The result is in milliseconds, ascending, or allPeriods if there are more than maxPeriods; it must not be changed.
// Call with only when a request of tier is counted: it notes that for hasCounted. It needs no lock.
func (p *periods) with(tier *Tier) []int64 {
	all := p.list()
	if tier.longest <= longPeriod {
		return all
	}
	p.noteCounted(tier.longest)
	for i := range tier.n {
		per := tier.windows[i].per
		for per > longPeriod && !areAll(all) && !slices.Contains(all, per) {
			old := p.ms.Load()
			more := []int64{per}
			if old != nil {
				more = append(more, *old...)
			}
			more = bounded(more)
			p.ms.CompareAndSwap(old, &more)
			all = p.list()
		}
	}
	return all
}

// hasCounted reports whether the table itself has counted a request of a tier with this longest period, in milliseconds.
func (p *periods) hasCounted(longest int64) bool {
	counted := p.counted.Load()
	return counted != nil && slices.Contains(*counted, longest)
}

// noteCounted notes, for hasCounted, that the table has counted a request of a tier whose longest period is longest, in
// milliseconds. If maxPeriods others are noted already it does nothing. It needs no lock.
func (p *periods) noteCounted(longest int64) {
	for !p.hasCounted(longest) {
		old := p.counted.Load()
		more := []int64{longest}
		if old != nil {
			more = append(more, *old...)
		}
		if len(more) > maxPeriods || p.counted.CompareAndSwap(old, &more) {
			return
		}
	}
}

// ofCopied returns the periods, as list does, for a history with this retention, in milliseconds, whose hits another table or an
// earlier process has admitted. A call may have brought their tier, whose shorter periods p then lacks. So ofCopied returns
// allPeriods until the table has counted a request of a tier with such a longest period itself.
func (p *periods) ofCopied(retention int64) []int64 {
	if isPeriodRetention(retention) { // no sliding window reads a period record
		return nil
	}
	if retention > longPeriod && !p.hasCounted(retention) {
		return allPeriods
	}
	return p.list()
}

// bounded returns periods as list does. It changes the slice.
func bounded(ms []int64) []int64 {
	slices.Sort(ms)
	if ms = slices.Compact(ms); len(ms) > maxPeriods {
		return allPeriods
	}
	return ms
}

// SetPeriods sets the periods of the windows of all tiers, in place of those that the table knew. Only nodes call it: at their
// start, and when the policy changes. The order does not matter, and the table does not keep the slice. It takes no lock, and may
// be called during decisions.
//
// The table leaves out old entries of long histories, as far as windows with these periods allow it: see the package
// comment. If a shorter period is added later, its windows may count hits for too long until it has passed once. The
// table adds the periods of other tiers itself when it counts their requests. Until it has done so, histories that it gets
// from another table serve all periods.
func (t *Table) SetPeriods(all []time.Duration) {
	var ms []int64
	for _, per := range all {
		if per := per.Milliseconds(); per > longPeriod {
			ms = append(ms, per)
		}
	}
	ms = bounded(ms)
	t.periods.ms.Store(&ms)
	t.periods.counted.Store(nil)
}
