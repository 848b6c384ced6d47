package cluster

import (
	"context"
	"errors"
	"slices"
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
// Undecided, if another node holds the key's partition, if this node has no permit for it, if the answer must wait
// for the copies, or if it would be a provisional denial: pass the check to Ask then. The caller may use the decision until its Permit.
func (n *Node) Check(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) limiter.Decision {
	if n.waitsForCopies() {
		return limiter.Decision{}
	}
	return unlessProvisional(n.table.Check(k, tier, cost, now))
}

// CheckIdempotent is Check for a check with an ID.
func (n *Node) CheckIdempotent(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, id limiter.CheckID, now limiter.Instant) limiter.Decision {
	if n.waitsForCopies() {
		return limiter.Decision{}
	}
	return unlessProvisional(n.table.CheckIdempotent(k, tier, cost, id, now))
}

// Explain is Check, and also returns the state of each window of the tier; nil if nothing was decided.
func (n *Node) Explain(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) (limiter.Decision, []limiter.WindowState) {
	if n.waitsForCopies() {
		return limiter.Decision{}, nil
	}
	if d, windows := n.table.Explain(k, tier, cost, now); !d.IsProvisional() {
		return d, windows
	}
	return limiter.Decision{}, nil
}

// CheckMeters is Check for a check with meters, which get their answers.
func (n *Node) CheckMeters(check limiter.KeyCheck, meters limiter.Meters, now limiter.Instant) limiter.KeyDecision {
	if n.waitsForCopies() {
		return limiter.KeyDecision{}
	}
	if d := n.table.CheckMeters(check, meters, now); !d.IsProvisional() {
		return d
	}
	return limiter.KeyDecision{}
}

// Ask returns the answers to calls, in their order. Each is decided by the node that holds its partition: this one or another.
// Ask blocks until all are answered, which takes until a moment after the last deadline at most: slowestRetry, or a tick if an
// answer waits for the copies. The caller sets each call's Key, Deadline, and Tier or Of, and must not use the calls until Ask
// returns. An answer that is Undecided (nothing was counted) or Unknown (it may have been) is final: Ask has retried already.
// Once ctx has ended, calls that are neither decided nor forwarded yet are answered as Undecided.
func (n *Node) Ask(ctx context.Context, calls []*peer.Call) []peer.Answer {
	answers := n.askOnce(ctx, calls)
	n.settleProvisional(ctx, calls, answers)
	return answers
}

// askOnce is Ask, but returns provisional denials as they are.
func (n *Node) askOnce(ctx context.Context, calls []*peer.Call) []peer.Answer {
	r := n.newAwaitedRequest(ctx, calls, nil)
	r.outlastRefusal()
	r.decide()
	return r.wait()
}

// outlastRefusal blocks for up to a second while the node refuses calls after a pause, if the caller can
// spare that time. A caller that has asked another node in the meantime has canceled by then.
func (r *request) outlastRefusal() {
	const longest = time.Second
	for tries := longest / ownership.TickInterval; tries > 0 && len(r.calls) > 0; tries-- {
		if now := r.node.Clock(); !r.node.pauses.refusing(now) || r.calls[0].Deadline.Sub(now) < longest {
			return
		}
		r.pause(new(chan struct{}), ownership.TickInterval) // a change of routes doesn't end the refusal
	}
}

// Decide decides calls that another node has forwarded, or forwards them once more. It waits for their turn at the Gate, but not
// for answers: it calls answer once for each call, with its index, from any goroutine and perhaps after it has returned. It sets
// the Key of renewals and releases, from their Ref.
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
	r := &request{node: n, ctx: ctx, calls: calls, respond: answer}
	r.decide()
}

// decide has each call decided, here or by its holder. It blocks until the calls have their turn at the Gate, but not for
// answers. A node that sees too few members, or has just woken from a pause, answers Undecided at once. The caller must not
// hold Node.mu.
func (r *request) decide() {
	n, now := r.node, r.node.Clock()
	refuses := n.refusing.Load() || n.pauses.refusing(now)
	pending := slices.Grow(r.few[:0], len(r.calls))
	for i, c := range r.calls {
		switch {
		case refuses || int(c.Key.Partition) >= n.Partitions:
			r.answer(i, peer.Answer{Undecided: true})
		case n.arrivedTooLate(c, now):
			n.counts.refused.Add(1)
			r.answer(i, peer.Answer{Err: ErrOverloaded})
		default:
			pending = append(pending, i)
		}
	}
	changed := n.routesChanged.Load()
	var waiting waitList
	if r.tryInTurn(pending, now, &waiting); len(waiting.calls) > 0 {
		n.counts.waited.Add(uint64(len(waiting.calls)))
		r.tryLater(changed, waiting.calls...)
	}
}

// try answers or forwards each call in pending, which has indexes in r.calls, or else adds it to waiting. It waits for no other
// node. The caller must not hold Node.mu, and must not change pending afterwards.
func (r *request) try(pending []int, now limiter.Instant, waiting *waitList) {
	type share struct {
		holder string
		calls  []int
	}
	forward := make([]share, 0, 4) // a map would be the largest allocation of a forwarded call
	pending = r.decideGroups(pending)
	for j, i := range pending {
		switch next, holder := r.take(i, now, waiting); next {
		case wait:
			waiting.add(r, i)
		case toHolder:
			at := slices.IndexFunc(forward, func(s share) bool { return s.holder == holder })
			if at < 0 {
				forward = append(forward, share{holder, pending[j : j+1 : j+1]})
			} else {
				forward[at].calls = append(forward[at].calls, i)
			}
		}
	}
	for _, s := range forward {
		if apart := r.node.transport.UnreachableFor(s.holder); apart > 0 {
			waiting.add(r, r.detour(s.holder, s.calls, apart)...)
			continue
		}
		r.forward(s.holder, s.holder, s.calls)
	}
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
//   - If an earlier call for the partition is in waiting, the call waits behind it.
//   - If this node holds the partition and has a permit, its table decides, and take answers the call.
//   - If another node holds it, the call is to be forwarded there. holder is "" if no node has said for a heartbeat
//     that it holds it: then any other node may know more.
//   - If this node holds the partition without a permit, and no other node gets its messages, another one may hold it by now: any
//     other node may know more.
//   - Otherwise the call waits, until its deadline.
//
// take answers a call as Undecided after its deadline or the end of r.ctx, and a forwarded one where it could only go back or on
// for ever. It may also repeat a holder's denial. Unless next is answered, the caller must forward r.calls[i] or try it again.
// The caller must not hold Node.mu.
func (r *request) take(i int, now limiter.Instant, waiting *waitList) (next step, holder string) {
	n, c := r.node, r.calls[i]
	route, behind := n.route(c.Key.Partition), waiting.partitions.Has(c.Key.Partition)
	switch {
	case now >= c.Deadline || r.ctx.Err() != nil:
		r.answer(i, peer.Answer{Undecided: true, Holder: route.Holder})
		return answered, ""
	case !behind && route.permitted && r.decideHere(i, route, now) || r.repeatDenial(i, route, now):
		return answered, ""
	case behind, route.Held && (c.Hops > 0 || !n.unheard.Load()):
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

// decideHere has this node's table decide r.calls[i], and answers it: now, or later if the answer must wait for the copies. It
// returns false, with nothing counted or answered, if the table may not decide for the partition. route is that of the call's
// partition. The caller must not hold Node.mu.
func (r *request) decideHere(i int, route *route, now limiter.Instant) bool {
	n, c := r.node, r.calls[i]
	var a peer.Answer
	tier := n.tier(c)
	decided := decideCall(n.table, c, tier, now, &a) || n.catchUp(c.Key.Partition) && decideCall(n.table, c, tier, n.Clock(), &a)
	if decided {
		r.answerDecided(i, &a, route, now)
	}
	return decided
}

// answerDecided gives r.calls[i] the answer a, which this node's table decided at the instant at or
// later. route is what the partition had before that. answerDecided does not block. The answer waits for
// the copies if it needs them, or if its permit has expired: only they can tell that no other node has
// decided since.
func (r *request) answerDecided(i int, a *peer.Answer, route *route, at limiter.Instant) {
	n, c := r.node, r.calls[i]
	n.trackReports(c, a, at)
	waits := n.needsCopies(c, a) || a.Err == nil && n.Clock() >= max(a.Decision.Permit, a.Grant.Permit)
	if waits && !n.stillHoldsWithoutCopy(c.Key.Partition, route) {
		r.answerOnceCopied(i, *a, at)
		return
	}
	r.answer(i, *a)
}

// forward sends the calls whose indexes are in group to the node to, which is their holder or passes them on to it. holder is ""
// if it is not known. forward does not block, and sees to it that each call is answered: the caller does nothing more with them.
// A call that comes back undecided is tried again, unless another node had forwarded it here. One that was written and not
// answered is never sent again: its answer is Unknown. If to has just refused checks, those of a group of TurnCalls or more get
// ErrOverloaded at once.
func (r *request) forward(to, holder string, group []int) {
	n, sent := r.node, r.node.Clock()
	if len(group) >= TurnCalls && n.busy.refuses(to, sent) {
		group = r.refuseChecks(group)
	}
	calls := r.beginHop(group)
	spans := n.traceForward(calls, to)
	n.transport.Forward(r.ctx, to, calls, func(j int, a peer.Answer) {
		i := group[j]
		calls[j].Hops--
		if errors.Is(a.Err, ErrOverloaded) {
			n.busy.note(to, n.Clock())
		}
		a = withMeters(a, calls[j])
		a.Forwarded = true
		spans.end(j, a)
		n.counts.forwarded(&a)
		if !a.Undecided || calls[j].Hops > 0 {
			n.denials.note(calls[j], &a, sent, n.Clock(), to == holder)
			r.answer(i, a)
			return
		}
		if to != holder && n.Clock() < calls[j].Deadline && r.ctx.Err() == nil {
			n.detours.close(detourOf(to, holder, calls[j]), n.Clock())
		}
		r.tryLater(n.routesChanged.Load(), i)
	})
}

// beginHop returns the calls of group, each with one more in Hops. The caller subtracts that when the
// call comes back. Traced calls are copies, because traceForward changes them.
func (r *request) beginHop(group []int) []*peer.Call {
	if len(group) == 1 && r.calls[group[0]].Trace == nil {
		r.calls[group[0]].Hops++
		return r.calls[group[0]:][:1]
	}
	calls := make([]*peer.Call, len(group))
	for j, i := range group {
		if calls[j] = r.calls[i]; calls[j].Trace != nil {
			calls[j] = new(*calls[j])
		}
		calls[j].Hops++
	}
	return calls
}
