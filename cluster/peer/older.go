package peer

import (
	"errors"
	"slices"
	"time"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// This file has what nodes need to work with other releases. A cluster is upgraded one release at a
// time, so this release works with the previous one and rejects everything older.

// previousRelease is the oldest release whose nodes can be members.
const previousRelease = "0.2.0"

// requiredAbilities are those of previousRelease. This node must keep announcing them, because that
// release rejects a node that lacks one of the first three, and fails calls for tiers with calendar
// windows if a member lacks the fourth.
var requiredAbilities = []string{"ranks-histories", "settles-costs", "meters", "calendar-windows"}

// abilities returns what this node announces.
func (t *Transport) abilities() []string {
	if t.Abilities != nil {
		return t.Abilities
	}
	return slices.Clone(requiredAbilities)
}

// isTooOld reports whether the sender of a hello runs a release older than previousRelease.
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
var ErrOldRelease = errors.New("a cluster is upgraded one release at a time, so upgrade all nodes to " + previousRelease + " first, or stop that node")

// ErrCannotForget is never returned.
//
// Deprecated: every release that can be a member can forget a former one.
var ErrCannotForget = errors.New("its version cannot forget a member")

// WithoutMeters returns no names.
//
// Deprecated: every release that can be a member counts meters.
func (t *Transport) WithoutMeters() (names []string) { return nil }

// WithoutCalendarWindows returns no names.
//
// Deprecated: every release that can be a member supports calendar windows.
func (t *Transport) WithoutCalendarWindows() (names []string) { return nil }
