package client

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"
)

// An AllGrant is the answer to AcquireAll.
type AllGrant struct {
	// Granted says whether the work may begin. If not, nothing was taken from any key.
	Granted bool
	// RetryAfter is how long to wait before asking again: the longest wait of the keys that refuse. 0 does not mean now:
	// all was granted, or no wait is known to help one of them.
	RetryAfter time.Duration
	// Each has one Grant for each request, in their order, with a Lease if all were granted. If Granted is false, each
	// says whether its own key would have granted the request. If a remembered denial stands in for the nodes, the other
	// keys have the zero Grant.
	Each []Grant
}

// Decided reports whether the limiter decided this. If not, Granted is what the fail policy says.
func (g AllGrant) Decided() bool { return slices.ContainsFunc(g.Each, Grant.Decided) }

// Tightest returns the Grant that the client of an API should see: of the key that refuses for longest, or if all was
// granted of the one that has the fewest units left. Shadow tiers, meters and WouldDeny are treated as by
// [AllDecision.Tightest]. Without any Grant, as after an error, it returns the zero Grant.
func (g AllGrant) Tightest() Grant {
	tightest := tightestOf(g.Each)
	tightest.WouldDeny = nil
	for i := range g.Each {
		tightest.WouldDeny = cmp.Or(tightest.WouldDeny, g.Each[i].WouldDeny)
	}
	tightest.Decision.combine(len(g.Each), func(i int) *Decision { return &g.Each[i].Decision })
	if tightest.Decision.Decided() {
		tightest.Decision.WouldDeny = tightest.WouldDeny
	}
	return tightest
}

// grant returns the Grant of the request with index i, and the zero Grant if g has none, as after an error.
func (g AllGrant) grant(i int) Grant {
	if i >= len(g.Each) {
		return Grant{}
	}
	return g.Each[i]
}

// standing returns what g is compared by.
func (g Grant) standing() standing {
	s := standing{g.Granted, g.Final(), g.RetryAfter, g.Decision.unitsLeft(), g.Decision.Reset, g.Decision.Shadow}
	if !g.Decision.Decided() { // the run asked for no units
		s.remaining = math.MaxUint32
	}
	return s
}

// Release releases all leases, as [Lease.Release] does: what was taken of the windows stays counted. It blocks for the
// client's timeout at most.
func (g AllGrant) Release(ctx context.Context) error {
	return g.SettleMeters(ctx, nil, Meters{})
}

// Settle releases all leases and says what the work really cost, as [Lease.Settle] does for one. The cost counts for
// the first key. It also counts for each further key, unless its RequestCost was another than that of the first: such a
// key keeps its own, as one that counts requests beside one for tokens, or one without a RequestCost that only holds a
// slot. To settle different costs, call Settle of each Lease.
func (g AllGrant) Settle(ctx context.Context, cost uint32) error {
	return g.SettleMeters(ctx, &cost, Meters{})
}

// SettleMeters releases all leases and says what the work really used of meters, as [Lease.SettleMeters] does for one. used
// counts for all keys. cost, unless it is nil, counts for the first key and for each key with the same RequestCost. It blocks for
// the client's timeout at most. The error joins those of all leases: ErrNotSettled (errors.Is) if a usage does not count,
// ErrUndecided if there was no answer yet. Without leases, as after a denial, it does nothing and returns nil.
func (g AllGrant) SettleMeters(ctx context.Context, cost *uint32, used Meters) error {
	var calls []*lastCall
	var errs []error
	var first *slot
	for _, one := range g.Each {
		if one.Lease.isNone() {
			continue
		}
		first = cmp.Or(first, one.Lease.slot)
		itsCost := cost
		if one.Lease.slot.hasOwnCost(first) {
			itsCost = nil
		}
		if !one.Lease.noteUsage(itsCost, used) {
			errs = append(errs, errTooLate())
		}
		if call, _ := one.Lease.letGo(ctx, leaseReleased); call != nil {
			calls = append(calls, call)
		}
	}
	if first == nil {
		return nil
	}
	return orWrongUsage(errors.Join(append(errs, first.client.awaitCalls(ctx, calls...)...)...), cost, used)
}

// AcquireAll asks for a lease of each of several keys, such as those of an API key and of a route. Either all
// are granted, each with its slot and units, or nothing is taken from any key. There may be 1 to 8 requests, each for
// another key. Pass the result to Settle or Release when the work ends.
//
// It blocks as long as [Client.Acquire], and its errors are the same. If the limiter does not decide, the client's
// [Policy] does so for all keys together.
func (c *Client) AcquireAll(ctx context.Context, reqs ...AcquireRequest) (AllGrant, error) {
	return c.acquire(ctx, reqs, true)
}
