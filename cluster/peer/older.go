package peer

import (
	"errors"
	"slices"
	"time"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// This file has what nodes need to work with other releases. A cluster is upgraded one release at a
// time, so this release works with 0.1.0 and rejects everything older.

// requiredAbilities are those of 0.1.0. This node must keep announcing them, because 0.1.0 rejects
// a node that lacks one of the first two, and stops counting meters if a member lacks the third.
var requiredAbilities = []string{"ranks-histories", "settles-costs", "meters"}

// calendarWindows is the ability to decide tiers with calendar windows, which 0.1.0 lacks.
const calendarWindows = "calendar-windows"

// abilities returns what this node announces.
func (t *Transport) abilities() []string {
	if t.Abilities != nil {
		return t.Abilities
	}
	return append(slices.Clone(requiredAbilities), calendarWindows)
}

func lacksCalendars(h *peerv1.Hello) bool { return !slices.Contains(h.GetAbilities(), calendarWindows) }

// notifyIfOlder calls OlderNodeConnected if the hello of a new stream asks for that. No lock may be held.
func (t *Transport) notifyIfOlder(h *peerv1.Hello) {
	if t.OlderNodeConnected != nil && lacksCalendars(h) {
		t.OlderNodeConnected()
	}
}

// WithoutCalendarWindows returns the sorted names of the nodes that don't support calendar windows:
// members, and other nodes that are still connected. A node counts from the hello of its latest process
// until that process has ended.
func (t *Transport) WithoutCalendarWindows() (names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		n.mu.Lock()
		if n.lacksCalendars && !n.ended && (n.openStreams > 0 || n.listed && n.boot >= n.listedBoot) {
			names = append(names, n.name)
		}
		n.mu.Unlock()
	}
	slices.Sort(names)
	return names
}

// isTooOld reports whether the sender of a hello runs a release older than 0.1.0.
func isTooOld(h *peerv1.Hello) bool {
	return slices.ContainsFunc(requiredAbilities, func(a string) bool { return !slices.Contains(h.GetAbilities(), a) })
}

// failIfNewcomer passes err to Failed if this process was started into a cluster whose release is
// too old. As a member that those nodes can't talk to, it could keep them from deciding. h is the
// hello of one of them.
//
// The process stays if it was there first, or if it meets a compatible node within connectGrace:
// then the old node is the stray one.
func (t *Transport) failIfNewcomer(h *peerv1.Hello, err error) {
	boot := h.GetBoot()
	time.AfterFunc(connectGrace, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.boot > boot && !t.hasMetNode {
			t.fail(err)
		}
	})
}

// ErrOldRelease is the error of a node that meets one of a release that is too old.
var ErrOldRelease = errors.New("a cluster is upgraded one release at a time, so upgrade all nodes to 0.1.0 first, or stop that node")

// ErrCannotForget is never returned.
//
// Deprecated: every release that can be a member can forget a former one.
var ErrCannotForget = errors.New("its version cannot forget a member")

// WithoutMeters returns no names.
//
// Deprecated: every release that can be a member counts meters.
func (t *Transport) WithoutMeters() (names []string) { return nil }
