// Package upgrade decides whether a cluster admits nodes of release 0.6.0.
//
// Those nodes can't prove that they have the cluster secret, so a stranger can pose as one. The
// cluster therefore admits them only during an upgrade or a rollback. Every node has a [Gate], which
// is in one of four phases:
//
//	phase      admits 0.6.0  ends when                                  next phase
//	Undecided  no            another node's gate is in a later phase    that phase
//	                         the node meets a cluster of 0.6.0          Mixed
//	                         it has joined, and met no such node        Closed
//	Mixed      yes           no member runs 0.6.0, or waits for one     Closed
//	Closed     no            an operator runs sluice admit              Invited, in the next round
//	Invited    yes           a node of 0.6.0 joins, or an hour passes   Mixed
//
// Nodes exchange their [State] on connections on which both have proved the secret, and the later
// state wins. So these invariants hold:
//
//   - Only a node with the secret can open a closed gate, and only an operator makes it do so.
//   - A node that restarts learns the cluster's state from the first member that it meets.
//   - Only an undecided node believes a claim to run 0.6.0, and not even that node if its data
//     directory says that it has demanded the proof before. A gate that a stranger has opened
//     this way closes as soon as the node meets a member of a closed cluster.
//
// Package gossip drives the transitions. This package can be deleted once 0.6.0 is no longer the
// previous release.
package upgrade

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// OldRelease is the last release whose nodes can't prove the secret.
const OldRelease = "0.6.0"

// InvitationLasts is how long a gate stays open for a rollback that doesn't begin.
const InvitationLasts = time.Hour

// A Phase is a step in the life of a gate. The values are sent to other nodes.
type Phase uint8

// The phases, in the order in which they follow each other within a round.
const (
	Undecided Phase = iota
	Invited
	Mixed
	Closed
)

// IsOpen reports whether nodes of OldRelease are admitted in this phase.
func (p Phase) IsOpen() bool { return p == Invited || p == Mixed }

// A State is what the gates of a cluster agree on.
type State struct {
	Round uint32 // how often operators have invited the old release
	Phase Phase
}

func (s State) isAfter(other State) bool {
	return cmp.Or(cmp.Compare(s.Round, other.Round), cmp.Compare(s.Phase, other.Phase)) > 0
}

// A Gate has one node's state. It is safe for concurrent use.
type Gate struct {
	remember func(demandsProof bool)

	mu        sync.Mutex // guards the rest
	state     State
	since     time.Time
	wary      bool            // while undecided, the node doesn't believe claims to run OldRelease
	admission context.Context // nil unless the gate is open
	evict     context.CancelFunc
}

// NewGate returns an undecided gate. demandedProof is the last value that the node's previous
// process has passed to remember, or false if that isn't known. remember must not block, and may be nil.
func NewGate(demandedProof bool, remember func(demandsProof bool)) *Gate {
	g := &Gate{remember: remember, wary: demandedProof}
	g.setLocked(State{})
	return g
}

// State returns the state, and since when the gate has had it.
func (g *Gate) State() (state State, since time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state, g.since
}

// Admission returns nil unless nodes of OldRelease are admitted. Otherwise it returns a context that
// ends when they no longer are.
func (g *Gate) Admission() context.Context {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.admission
}

// IsOpen reports whether nodes of OldRelease are admitted.
func (g *Gate) IsOpen() bool { return g.Admission() != nil }

// MayOpen reports whether the gate is undecided, and would open if the node met a cluster of OldRelease.
func (g *Gate) MayOpen() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.Phase == Undecided && !g.wary
}

// Merge adopts the state of a node that has proved the secret, if that state is later.
func (g *Gate) Merge(other State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if other.isAfter(g.state) {
		g.setLocked(other)
	}
}

// OldNodeJoined notes that a process of OldRelease has become a member.
func (g *Gate) OldNodeJoined() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state.Phase == Invited || g.state.Phase == Undecided && !g.wary {
		g.setLocked(State{g.state.Round, Mixed})
	}
}

// Invite opens the gate for a rollback.
func (g *Gate) Invite() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.setLocked(State{g.state.Round + 1, Invited})
}

// EndInvitation lets the gate close as soon as no member runs OldRelease.
func (g *Gate) EndInvitation() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state.Phase == Invited {
		g.setLocked(State{g.state.Round, Mixed})
	}
}

// Close closes the gate of the whole cluster, unless its state is no longer from.
func (g *Gate) Close(from State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state == from {
		g.setLocked(State{from.Round, Closed})
	}
}

// CloseAlone is Close for a node that has met no other. The gate becomes undecided, so that this node
// doesn't shut out the old members of a cluster that it meets later.
func (g *Gate) CloseAlone(from State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state == from {
		g.wary = true
		g.setLocked(State{})
	}
}

func (g *Gate) setLocked(state State) {
	g.state, g.since = state, time.Now()
	switch open := state.Phase.IsOpen(); {
	case open && g.admission == nil:
		g.admission, g.evict = context.WithCancel(context.Background())
	case !open && g.admission != nil:
		g.evict()
		g.admission = nil
	}
	if g.remember != nil {
		g.remember(state.Phase == Closed || state.Phase == Undecided && g.wary)
	}
}
