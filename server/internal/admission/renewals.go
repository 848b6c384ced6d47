package admission

import "time"

// A renewal needs no admission, but it does need one of its connection's streams. When they are all in
// use, it waits in the client, behind a number of calls that the node can't see. This file has the
// rule by which a node rejects those calls before a lease expires.

const (
	// A blockage is over after a break of this length.
	blockageBreak = 2 * longestRound
	// The node accepts one call in drainRatio from a connection that it is draining. If it accepted
	// none, callers that send again after each rejection would never be served.
	drainRatio = 16
)

// A blockage is a period in which a connection is nearly out of streams.
type blockage struct {
	since, lastCall time.Time
	calls           int
}

// extend adds a call to the blockage, or starts a new one. It returns how long the blockage has lasted.
func (b *blockage) extend(now time.Time) time.Duration {
	if now.Sub(b.lastCall) > blockageBreak {
		*b = blockage{since: now}
	}
	b.lastCall = now
	b.calls++
	return now.Sub(b.since)
}

// isBlockedBy reports whether so many calls in its socket block a connection. Its other streams may be
// in use too, so fewer are enough once the caller has shown that it sends more than the connection carries.
func (b *blockage) isBlockedBy(calls int) bool {
	return calls >= maxFlowCalls || calls >= crowdedCalls && b.calls > 0
}

// noteLease says that the flow's connection acquires or renews a lease.
func (f *Flow) noteLease(ttl time.Duration) {
	for old := f.leaseTTL.Load(); old == 0 || int64(ttl) < old; old = f.leaseTTL.Load() {
		f.leaseTTL.CompareAndSwap(old, int64(ttl))
	}
}

// delaysRenewals reports whether an arriving call must be rejected so that renewals get through. queued
// says that the calls in the queue block its connection.
//
// A node that is very short of CPU time falls behind even with a short queue, and the calls then fill
// the socket. It catches up only if it serves few of them, which is too costly to do for a connection
// that has never renewed a lease.
func (r *Request) delaysRenewals(queued bool, now time.Time) bool {
	f := r.Flow
	crowded := f.blockage.isBlockedBy(r.socketBacklog) && f.renews.Load()
	if !queued && !crowded || !r.endangersLeases(f.blockage.extend(now)) {
		return false
	}
	return queued || f.blockage.calls%drainRatio != 0
}

// endangersLeases reports whether a lease could expire if calls like this one block the connection any
// longer. In a surge, the calls in the client take several times as long to serve as they took to pile
// up. But none of them waits beyond its deadline.
func (r *Request) endangersLeases(blocked time.Duration) bool {
	ttl := time.Duration(r.Flow.leaseTTL.Load())
	if ttl == 0 || blocked <= ttl/8 {
		return false
	}
	_, hasDeadline := r.Context.Deadline()
	return !hasDeadline || r.Timeout > ttl/4
}
