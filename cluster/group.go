package cluster

import (
	"slices"

	"github.com/overten/sluice/cluster/peer"
)

// This file decides calls over several keys for those keys that this node holds. It decides the calls of one Group in one step: if a
// key denies, the table takes nothing for the others, and their grants have a Nonce of 0. Without that, each denied call would take
// units of the other keys for a round trip, and a flood on one key would starve its organization. Without Peek a key that the policy
// refuses would do the same, on every holder.
//
// A group may fall apart on its way. Then each part is decided by itself. If one part is denied, the node that asked gives back what
// the others have taken, as it does with several holders. So nobody needs to know how many calls a group had:
//
//   - This node has handed over the partition of a key, or has no permit for it: that call is passed on, waits, or is asked for
//     again, like any other call.
//   - The calls come in two messages, as the first one was full.
//   - A third node passes the calls on. Those for one holder stay together.
//   - This node's policy lacks the tier of a call. That call fails, and with it all that the client asked for.
//
// A denied group has changed nothing, so it can be asked for again. A group whose answer is lost is never sent again: the node that
// asked gives back what its calls may have taken, which it names by the nonces that it chose. A check is then tried anew, with other
// nonces. If an overloaded holder rejects a part, the call fails and the other parts are given back. See pending.go for
// acquisitions whose nonce the client chose.

// decideGroups has this node's table decide the calls of each Group together, and answers them. It returns all other calls: those
// without a group, and those that the table cannot decide together with others now. pending and others are indexes in r.calls,
// and the calls of one Group must be next to each other. The result may be pending itself. The caller must not hold Node.mu.
func (r *request) decideGroups(pending []int) (others []int) {
	if !slices.ContainsFunc(pending, func(i int) bool { return r.calls[i].Group != 0 }) {
		return pending
	}
	others = make([]int, 0, len(pending))
	for len(pending) > 0 {
		n := r.endOfGroup(pending, 1)
		if n > 1 || r.calls[pending[0]].Peek {
			others = append(others, r.decideGroup(pending[:n])...)
		} else {
			others = append(others, pending[0])
		}
		pending = pending[n:]
	}
	return others
}

// endOfGroup returns n, or more if a group would be cut in two before pending[n]. pending has indexes in r.calls, and n must be
// from 1 to len(pending).
func (r *request) endOfGroup(pending []int, n int) int {
	group := r.calls[pending[n-1]].Group
	for group != 0 && n < len(pending) && r.calls[pending[n]].Group == group {
		n++
	}
	return n
}

// decideGroup has this node's table decide in one step those calls of one Group that it can: acquisitions of a known tier, before
// their deadline, for whose partitions it has a permit. It answers these, perhaps later, and returns the others, for the caller
// to handle one by one. It returns all, with nothing taken, if the table does not decide, or if it could decide just
// one that is no Peek. group and others are indexes in r.calls. It sets each call's Of.
func (r *request) decideGroup(group []int) (others []int) {
	n, now := r.node, r.node.Clock()
	var here []int
	var calls []*peer.Call
	var routes []*route
	for _, i := range group {
		c := r.calls[i]
		c.Of = n.tier(c)
		route := n.route(c.Key.Partition)
		if c.Kind != peer.Acquire || c.Of == nil || !route.permitted || now >= c.Deadline || r.ctx.Err() != nil {
			others = append(others, i)
			continue
		}
		here, calls, routes = append(here, i), append(calls, c), append(routes, route)
	}
	if len(here) == 0 || len(here) == 1 && !calls[0].Peek { // one alone costs less
		return group
	}
	answers, _ := n.decideHeld(calls, now)
	if answers == nil { // and nothing has changed
		return group
	}
	for j := range answers {
		r.answerDecided(here[j], &answers[j], routes[j], now)
	}
	return others
}
