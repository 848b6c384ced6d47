package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// maxHops is how often a call is forwarded at most: to the node that seems to hold its partition, and from there to
// the one that does.
const maxHops = 2

// ErrUnknownTier is returned for a tier that the deciding node does not have.
var ErrUnknownTier = errors.New("the deciding node has no such tier")

// Check decides a check by this node's table, which counts it if it is allowed. Nothing is decided, and the Exactness is
// Undecided, if another node holds the key's partition, if this node has no permit for it, or if the answer must wait
// for the copies: pass the check to Ask then. The caller may use the decision until its Permit.
func (n *Node) Check(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) limiter.Decision {
	if n.waitsForCopies() {
		return limiter.Decision{}
	}
	return n.table.Check(k, tier, cost, now)
}

// Explain is Check, and also returns the state of each window of the tier; nil if nothing was decided.
func (n *Node) Explain(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) (limiter.Decision, []limiter.WindowState) {
	if n.waitsForCopies() {
		return limiter.Decision{}, nil
	}
	return n.table.Explain(k, tier, cost, now)
}

// CheckMeters is Check for a check with meters, which get their answers.
func (n *Node) CheckMeters(check limiter.KeyCheck, meters limiter.Meters, now limiter.Instant) limiter.KeyDecision {
	if n.waitsForCopies() || n.lackMeters.Load() != nil {
		return limiter.KeyDecision{}
	}
	return n.table.CheckMeters(check, meters, now)
}

// Alone decides all calls by a table that it shares with no other node: it is what a node without a cluster has in place
// of a Node.
type Alone struct {
	Table *limiter.Table
	Clock func() limiter.Instant // see Config
}

// Check decides a check; the Exactness is never Undecided.
func (a Alone) Check(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) limiter.Decision {
	return a.Table.Check(k, tier, cost, now)
}

// Explain is Check, and also returns the state of each window of the tier.
func (a Alone) Explain(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) (limiter.Decision, []limiter.WindowState) {
	return a.Table.Explain(k, tier, cost, now)
}

// CheckMeters is Check for a check with meters, which get their answers.
func (a Alone) CheckMeters(check limiter.KeyCheck, meters limiter.Meters, now limiter.Instant) limiter.KeyDecision {
	return a.Table.CheckMeters(check, meters, now)
}

// Ask answers calls about leases at once, whatever their deadlines.
func (a Alone) Ask(_ context.Context, calls []*peer.Call) []peer.Answer {
	answers, now := make([]peer.Answer, len(calls)), a.Clock()
	for i, c := range calls {
		answers[i], _ = decideLease(a.Table, c, c.Of, now)
	}
	return answers
}

// Ask returns the answers to calls, in their order. Each is decided by the node that holds its partition: this one or
// another. Ask blocks until all are answered, which takes until a moment after the last deadline at most:
// slowestRetry, or a tick if an answer waits for the copies. An answer that is Undecided or Unknown is final.
func (n *Node) Ask(ctx context.Context, calls []*peer.Call) []peer.Answer {
	answers := make([]peer.Answer, len(calls))
	var all sync.WaitGroup
	all.Add(len(calls))
	n.decide(ctx, calls, func(i int, a peer.Answer) {
		answers[i] = a
		all.Done()
	})
	all.Wait()
	return answers
}

// Decide answers calls that another node has forwarded. It blocks no longer than decide.
func (h *handler) Decide(ctx context.Context, calls []*peer.Call, answer func(i int, a peer.Answer)) {
	for _, c := range calls {
		if c.Kind == peer.Renew || c.Kind == peer.Release {
			c.Key = c.Ref.Key // which alone travels
		}
	}
	h.counts.received.Add(uint64(len(calls)))
	n := (*Node)(h)
	if spans := n.traceDecide(calls); spans != nil {
		untraced := answer
		answer = func(i int, a peer.Answer) {
			spans.end(i, a)
			untraced(i, a)
		}
	}
	n.decide(ctx, calls, answer)
}

// decide is Ask, but waits for the calls' turn only (see Gate), and not for answers: it calls answer once for each call,
// from any goroutine and perhaps before it returns.
func (n *Node) decide(ctx context.Context, calls []*peer.Call, answer func(i int, a peer.Answer)) {
	now := n.Clock()
	refuses := n.refusing.Load() || n.pauses.refusing(now)
	r := &request{node: n, ctx: ctx, calls: calls, answer: answer}
	pending := make([]int, 0, len(calls))
	for i, c := range calls {
		if refuses || int(c.Key.Partition) >= n.Partitions {
			answer(i, peer.Answer{Undecided: true})
			continue
		}
		if err := n.refuseMeters(c); err != nil {
			answer(i, peer.Answer{Err: err})
			continue
		}
		pending = append(pending, i)
	}
	changed := n.routesChanged.Load()
	if waiting := r.tryInTurn(pending); len(waiting) > 0 {
		n.counts.waited.Add(uint64(len(waiting)))
		go r.retry(waiting, firstRetry, changed)
	}
}

// A request is a set of calls that were made together. Each is named by its index in calls.
type request struct {
	node   *Node
	ctx    context.Context
	calls  []*peer.Call
	answer func(i int, a peer.Answer) // to be called once for each call
}

// try takes each pending call one step further, without blocking, and returns those that have to wait. delay is how
// long a forwarded call waits before its next try if it comes back undecided.
func (r *request) try(pending []int, delay time.Duration) (waiting []int) {
	var forward map[string][]int // by holder
	now := r.node.Clock()
	for _, i := range r.decideGroups(pending) {
		switch next, holder := r.take(i, now); next {
		case wait:
			waiting = append(waiting, i)
		case toHolder:
			if forward == nil {
				forward = make(map[string][]int)
			}
			forward[holder] = append(forward[holder], i)
		}
	}
	for holder, group := range forward {
		if len(group) >= TurnCalls && r.node.busy.refuses(holder, now) {
			if group = r.refuseChecks(group); len(group) == 0 {
				continue
			}
		}
		if apart := r.node.transport.UnreachableFor(holder); apart > 0 {
			waiting = append(waiting, r.detour(holder, group, apart, delay)...)
			continue
		}
		r.forward(holder, holder, group, delay)
	}
	return waiting
}

// A step says what happens next to a call.
type step uint8

const (
	answered step = iota
	wait          // no node is known that holds the partition and has a permit: try again soon
	toHolder      // forward it to the node that holds its partition
)

// take decides which way a call goes. Every call that Node.Check has not decided comes here, from a gateway or from another
// node, and comes again after each wait:
//
//   - If this node holds the partition and has a permit, its table decides, and take answers the call.
//   - If another node holds it, the call is to be forwarded there. holder is "" if no node has said for a heartbeat
//     that it holds it: then any other node may know more.
//   - If this node holds the partition without a permit, and no other node gets its messages, another one may hold it by now: any
//     other node may know more.
//   - Otherwise the call waits, until its deadline.
//
// A call that another node has forwarded is answered as Undecided where it could only go back or on for ever.
func (r *request) take(i int, now limiter.Instant) (next step, holder string) {
	n, c := r.node, r.calls[i]
	route := n.route(c.Key.Partition)
	switch {
	case now >= c.Deadline || r.ctx.Err() != nil:
		r.answer(i, peer.Answer{Undecided: true, Holder: route.Holder})
		return answered, ""
	case r.decideHere(i, route) || r.repeatDenial(i, route) || route.Held && n.catchUp(c.Key.Partition) && r.decideHere(i, route):
		return answered, ""
	case c.Kind == peer.Acquire && c.NoSlot && !n.table.KeepsCosts() && n.hasJoined(): // an older node would take a slot
		r.answer(i, peer.Answer{Err: limiter.ErrOlderNodes})
		return answered, ""
	case route.Held && (c.Hops > 0 || !n.unheard.Load()):
		return wait, ""
	case route.Held: // others may have replaced this node without its knowing
		return toHolder, ""
	case c.Hops > 0 && (c.Hops >= maxHops || route.Holder == "" || route.Holder == n.Name):
		r.answer(i, peer.Answer{Undecided: true, Holder: route.Holder})
		return answered, ""
	case route.Holder == n.Name || route.Holder == "" && now.Sub(route.since) < ownership.HeartbeatInterval:
		return wait, ""
	}
	return toHolder, route.Holder
}

// decideHere has this node's table decide a call, and answers it. It returns false, and nothing has changed, if the
// table has no permit for the partition.
func (r *request) decideHere(i int, route *route) bool {
	n, c, now := r.node, r.calls[i], r.node.Clock()
	if c.Kind != peer.Check {
		if !route.Held || !route.permitted {
			return false
		}
		a, decided := decideLease(n.table, c, n.tier(c), now)
		if decided {
			r.answerLease(i, a, now)
		}
		return decided
	}
	tier := n.tier(c)
	if tier == nil {
		r.answer(i, peer.Answer{Err: ErrUnknownTier})
		return true
	}
	var a peer.Answer
	switch {
	case len(c.Meters) > 0:
		a.Meters = slices.Clone(c.Meters)
		d := n.table.CheckMeters(checkOf(c, tier), a.Meters, now)
		a.Decision, a.Windows = d.Decision, d.Windows
	case c.Explain:
		a.Decision, a.Windows = n.table.Explain(c.Key, tier, limiter.Cost(c.Cost), now)
	default:
		a.Decision = n.table.Check(c.Key, tier, limiter.Cost(c.Cost), now)
	}
	switch d := &a.Decision; {
	case d.Exactness == limiter.Undecided:
		return false
	case n.Clock() >= d.Permit: // another node may have decided since
		r.answer(i, peer.Answer{Unknown: true})
	case d.Allowed && (c.Cost > 0 || len(c.Meters) > 0) && n.waitsForCopies():
		r.answerOnceCopied(i, a, now)
	default:
		r.answer(i, a)
	}
	return true
}

// answerLease answers a call about a lease that this node has decided at the instant at: when every copy has the change, or at once if
// the call is a check of several keys.
func (r *request) answerLease(i int, a peer.Answer, at limiter.Instant) {
	n := r.node
	switch {
	case !isPendingCheck(r.calls[i]) || n.waitsForCopies() || a.Err != nil:
		r.answerOnceCopied(i, a, at)
	case n.Clock() >= a.Grant.Permit: // another node may have decided since
		r.answer(i, peer.Answer{Unknown: true})
	default:
		r.answer(i, a)
	}
}

// waitsForCopies reports whether an allowance is answered only when all copies have it, so that no key gets more than
// its limit even if the network splits.
func (n *Node) waitsForCopies() bool { return n.MinMembers > 1 }

// answerOnceCopied answers a call that this node decided, not before the instant at, as soon as every copy has the
// change. If that cannot be known by the call's deadline the answer is Unknown.
func (r *request) answerOnceCopied(i int, a peer.Answer, at limiter.Instant) {
	c := r.calls[i]
	r.node.onceCopied(copyWaiter{partition: c.Key.Partition, decided: at, deadline: c.Deadline, ctx: r.ctx, notify: func(copied bool) {
		if !copied {
			a = peer.Answer{Unknown: true}
		}
		r.answer(i, a)
	}})
}

// forward sends calls to the node to, which is their holder or passes them on to it. It does not block. A call that
// comes back undecided is tried again after delay; one that was written and not answered is never sent again, and its
// answer is Unknown.
func (r *request) forward(to, holder string, group []int, delay time.Duration) {
	n := r.node
	calls := make([]*peer.Call, len(group))
	for j, i := range group {
		c := *r.calls[i]
		c.Hops++
		calls[j] = &c
	}
	spans := n.traceForward(calls, to)
	sent := n.Clock()
	var undecided gathered
	n.transport.Forward(r.ctx, to, calls, func(j int, a peer.Answer) {
		i := group[j]
		a = withMeters(n.busy.note(holder, a, n.Clock), calls[j])
		a.Forwarded = true
		spans.end(j, a)
		n.counts.forwarded(&a)
		if !a.Undecided || calls[j].Hops > 1 {
			n.denials.note(calls[j], &a, sent, n.Clock(), to == holder)
			r.answer(i, a)
			return
		}
		if to != holder && n.Clock() < calls[j].Deadline && r.ctx.Err() == nil {
			n.detours.close(detourOf(to, holder, calls[j]), n.Clock())
		}
		if first := undecided.add(i); first {
			go func() {
				r.pause(n.routesChanged.Load(), delay)
				changed := n.routesChanged.Load()
				r.retry(r.try(undecided.takeAll(), slower(delay)), slower(delay), changed)
			}()
		}
	})
}
