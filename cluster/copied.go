package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/overten/sluice/cluster/internal/wakeup"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Some answers wait until every registered copy has the decision, or until the partition was handed over with it. Without that a
// crash would lose leases, and a split could give a key more than its limit in spite of MinMembers.

// waitsForCopies reports whether allowed checks wait too.
func (n *Node) waitsForCopies() bool { return n.MinMembers > 1 }

// needsCopies reports whether a, this node's answer to c, must wait until the copies have the decision. With MinMembers above 1
// all must, but for checks that were denied or have neither a cost nor meters. With 1, only calls about leases must, but for the
// successful reservation of a check.
func (n *Node) needsCopies(c *peer.Call, a *peer.Answer) bool {
	switch c.Operation() {
	case peer.OpCheck, peer.OpClaimReport:
		return n.waitsForCopies() && a.Decision.Allowed && (c.Cost > 0 || len(c.Meters) > 0)
	case peer.OpPendingCheck:
		return n.waitsForCopies() || a.Err != nil
	}
	return true
}

// stillHoldsWithoutCopy reports whether a decision that this node has just made for p has no copy to wait
// for. before is the route that p had before the decision. It gives the result that a copyWaiter would
// get, without the two goroutine switches.
func (n *Node) stillHoldsWithoutCopy(p limiter.PartitionID, before *route) bool {
	if !before.uncopied {
		return false
	}
	until, _ := n.table.PermitOf(p)
	return n.route(p) == before && n.Clock() < until
}

// A copyWaiter is such an answer, to one call of a request.
type copyWaiter struct {
	*request
	call    int
	result  peer.Answer
	decided limiter.Instant // or earlier, but not later

	generation ownership.Generation // in which it was decided
	seq        uint64               // of a change that is not earlier than the decision's
	copied     bool
}

// sendAnswers answers the call of each waiter: with its result if copied is set, else with Unknown. The caller must hold no lock.
func sendAnswers(resolved []*copyWaiter) {
	for _, w := range resolved {
		if !w.copied {
			w.result = peer.Answer{Unknown: true}
		}
		w.answer(w.call, w.result)
	}
}

// uncopied has all copyWaiters of a node. Each is first fresh, then waiting, then resolved. So a call need not wait for Node.mu, and
// many share one event of the machine.
type uncopied struct {
	mu     sync.Mutex // guards fresh and closed
	fresh  []*copyWaiter
	closed bool // the node ends, and takes no further ones

	// Guarded by Node.mu.
	waiting  map[limiter.PartitionID][]*copyWaiter
	resolved []*copyWaiter

	allCopied wakeup.Signal // is raised when the last of waiting is resolved
}

// answerOnceCopied gives a call the answer a, which this node decided not before the instant at, as soon as every copy has the
// change. If that is not known a tick after the call's deadline, the answer is Unknown. It does not block. i is the call's index
// in r.calls. The answer is also Unknown if the node closes or loses the partition first, or if r.ctx ends. It locks uncopied.mu,
// and does not need Node.mu.
func (r *request) answerOnceCopied(i int, a peer.Answer, at limiter.Instant) {
	u := &r.node.uncopied
	u.mu.Lock()
	closed := u.closed
	if !closed {
		u.fresh = append(u.fresh, &copyWaiter{request: r, call: i, result: a, decided: at})
	}
	u.mu.Unlock()
	if closed {
		r.answer(i, peer.Answer{Unknown: true})
	}
	r.node.urgent.Raise()
}

// awaitCopies is answerOnceCopied for all calls, and blocks. It replaces the answers that can't be
// confirmed with Unknown.
func (n *Node) awaitCopies(ctx context.Context, calls []*peer.Call, answers []peer.Answer, at limiter.Instant) {
	r := n.newAwaitedRequest(ctx, calls, answers)
	for i, a := range answers {
		r.answerOnceCopied(i, a, at)
	}
	r.wait()
}

// Confirm reports whether this node's decisions for the partitions, made at or after the instant
// decided, may be used although their permit has expired. A busy node renews its permits late, and
// has usually lost nothing. Confirm blocks until the copies have the decisions and no other node
// can have taken over, at most until a tick after the deadline.
func (n *Node) Confirm(ctx context.Context, partitions []limiter.PartitionID, decided, deadline limiter.Instant) bool {
	calls, answers := make([]*peer.Call, len(partitions)), make([]peer.Answer, len(partitions))
	for i, p := range partitions {
		calls[i] = &peer.Call{Key: limiter.Key{Partition: p}, Deadline: deadline}
	}
	n.awaitCopies(ctx, calls, answers, decided)
	return !slices.ContainsFunc(answers, func(a peer.Answer) bool { return a.Unknown })
}

// takeFresh removes and returns the fresh waiters.
func (u *uncopied) takeFresh() (fresh []*copyWaiter) {
	u.mu.Lock()
	defer u.mu.Unlock()
	fresh, u.fresh = u.fresh, nil
	return fresh
}

// registerLocked files a waiter from takeFresh: under uncopied.resolved if its outcome is known already, else under
// uncopied.waiting, and then it asks the copies to acknowledge at once. It sends no answer. The caller holds n.mu, and has called
// Machine.Replicate since it took w.
func (n *Node) registerLocked(w *copyWaiter, now limiter.Instant) {
	u, p := &n.uncopied, w.calls[w.call].Key.Partition
	r := n.machine.Route(p)
	w.generation = r.Gen
	if !r.Held {
		w.generation.Number = r.HandedOver // 0 if this node lost the partition
	}
	_, w.seq = n.table.PermitOf(p)
	if r.Began > w.decided || w.resolve(r, now) { // in the first case an earlier generation may have decided
		u.resolved = append(u.resolved, w)
		return
	}
	u.waiting[p] = append(u.waiting[p], w)
	n.machine.RequestAcks(p)
}

// resolve sets w.copied by r, the route of its partition, and reports whether w waits no longer. copied says that the decision is
// safe: all registered copies have it and the permit holds, or it was handed over with the partition. w waits while this node
// holds the partition in the same generation, even without a permit, until its deadline or the end of its context.
func (w *copyWaiter) resolve(r ownership.Route, now limiter.Instant) bool {
	if r.Held && r.Gen == w.generation {
		w.copied = r.Replicated >= w.seq && now < r.Until
		return w.copied || now >= w.calls[w.call].Deadline || w.ctx.Err() != nil
	}
	w.copied = !r.Held && r.HandedOver > 0 && r.HandedOver == w.generation.Number
	return true
}

// recheckLocked moves those waiters of p that wait no longer to uncopied.resolved, from where flushLocked returns them. It sends
// no answer. The caller holds n.mu.
func (n *Node) recheckLocked(p limiter.PartitionID) {
	u := &n.uncopied
	if len(u.waiting[p]) == 0 {
		return
	}
	r, now := n.machine.Route(p), n.Clock()
	u.waiting[p] = slices.DeleteFunc(u.waiting[p], func(w *copyWaiter) bool {
		resolved := w.resolve(r, now)
		if resolved {
			u.resolved = append(u.resolved, w)
		}
		return resolved
	})
	if len(u.waiting[p]) == 0 {
		if delete(u.waiting, p); len(u.waiting) == 0 {
			u.allCopied.Raise()
		}
	}
}

// endWaiting answers all waiters, and those still to come, with Unknown: the node ends. It locks uncopied.mu and n.mu. Call it
// once no goroutine ticks or replicates any more.
func (n *Node) endWaiting() {
	u := &n.uncopied
	u.mu.Lock()
	u.closed = true
	u.mu.Unlock()
	n.mu.Lock()
	left := u.takeFresh()
	for _, waiting := range u.waiting {
		left = append(left, waiting...)
	}
	clear(u.waiting)
	n.mu.Unlock()
	sendAnswers(left)
}
