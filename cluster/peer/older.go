package peer

import (
	"errors"
	"slices"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// This file has all that exists for nodes of the release before this one, 81ade0e. The next release refuses them, and
// needs none of it but what it must still announce to this one.

// requiredAbilities are those that 81ade0e has and earlier releases lack. This node only announces them: 81ade0e does less
// while a member does not. It also asks for Hello.signs, which newHello sets.
var requiredAbilities = []string{"ranks-histories", "settles-costs"}

// countsMeters is the ability to decide the Meters of a Call. 81ade0e would let the call pass by its other limits.
const countsMeters = "meters"

// Errors for questions of operators that 81ade0e cannot answer.
var (
	ErrCannotForget = errors.New("its version cannot forget a member")
	errNoFind       = errors.New("its version does not find keys by name or hash")
	errNoRequests   = errors.New("its version does not count requests by key")
)

// overloadedText is the error text by which 81ade0e knows ErrOverloaded: it neither sends nor reads the field for that.
const overloadedText = "the node that decides is overloaded: nothing was decided"

// abilities returns what this node announces.
func (t *Transport) abilities() []string {
	if t.Abilities != nil {
		return t.Abilities
	}
	return append(slices.Clone(requiredAbilities), countsMeters)
}

// isTooOld reports whether the sender of a hello has a release before 81ade0e.
func isTooOld(h *peerv1.Hello) bool {
	return slices.ContainsFunc(requiredAbilities, func(a string) bool { return !slices.Contains(h.GetAbilities(), a) })
}

// isNewcomerTo reports whether this process has started after the sender of a hello, and has not met any node that it can talk to.
func (t *Transport) isNewcomerTo(h *peerv1.Hello) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.boot > h.GetBoot() && !t.hasMetNode
}

// tooOldText is why such a node is refused. It takes the node's name.
const tooOldText = "node %q has a release before 81ade0e: a cluster is upgraded one release at a time, so give all nodes 81ade0e first"

// WithoutMeters returns the names, sorted, of the nodes that would ignore the Meters of a Call: members, former members that are
// still connected, and nodes that have dialled this one. A node counts only once its latest process has said hello. It locks t.mu
// and each node's mu.
func (t *Transport) WithoutMeters() (names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		n.mu.Lock()
		if n.lacksMeters && n.boot >= n.listedBoot {
			names = append(names, n.name)
		}
		n.mu.Unlock()
	}
	slices.Sort(names)
	return names
}
