package peer

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// This file has what nodes need to work with other releases. A cluster is upgraded one release at a
// time, so this release works with the previous one and rejects everything older.

const (
	// thisRelease is announced in every hello, so that later releases can recognize this one.
	thisRelease = "0.5.0"
	// previousRelease is the oldest release whose nodes can be members.
	previousRelease = "0.3.0"
)

// requiredAbilities are those of previousRelease. This node must keep announcing them, because that
// release rejects a node that lacks one.
var requiredAbilities = []string{"ranks-histories", "settles-costs", "meters", "calendar-windows"}

// announcement returns the release and the abilities for this node's hello.
func (t *Transport) announcement() (release string, abilities []string) {
	if t.Abilities != nil {
		return "", t.Abilities
	}
	return thisRelease, slices.Clone(requiredAbilities)
}

// RunsPreviousRelease reports whether the named node is known to run 0.3.0. That is known before any
// call is forwarded to it.
func (t *Transport) RunsPreviousRelease(name string) bool {
	n := t.findNode(name)
	if n == nil {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isPrevious
}

// isTooOld reports whether the sender of a hello is known to run a release older than previousRelease.
func (t *Transport) isTooOld(h *peerv1.Hello) bool {
	if h.GetRelease() != "" {
		return false
	}
	if n := t.findNode(h.GetName()); n != nil && n.tooOldBoot.Load() == h.GetBoot() {
		return true
	}
	return slices.ContainsFunc(requiredAbilities, func(a string) bool { return !slices.Contains(h.GetAbilities(), a) })
}

// probeRelease finds out for isTooOld whether n, which sent h on conn, runs 0.2.0. That release sends
// the same hello as 0.3.0, but has no usage service. An error means that the release is still unknown.
//
// Only the node that dials can probe. Until it has, it accepts the streams that n opens, so that
// 0.3.0 is never rejected. Those streams bring it no votes or counts of partitions.
func (n *node) probeRelease(ctx context.Context, conn *grpc.ClientConn, h *peerv1.Hello) error {
	if h.GetRelease() != "" || h.GetName() != n.name {
		return nil
	}
	_, err := peerv1.NewPeerUsageServiceClient(conn).ReadUsage(ctx, new(peerv1.ReadUsageRequest))
	switch status.Code(err) {
	case codes.OK:
		n.tooOldBoot.Store(0)
	case codes.Unimplemented:
		n.tooOldBoot.Store(h.GetBoot())
		n.mu.Lock()
		defer n.mu.Unlock()
		n.endAcceptedLocked() // n dials again, and is told why it is rejected
	default:
		return err
	}
	return nil
}

// failIfNewcomer passes err to Failed if this process was started into a cluster whose release is
// too old. As a member that those nodes can't talk to, it could keep them from deciding. h is the
// hello of one of them.
//
// The process stays if it was there first, or if it reaches a compatible node within connectGrace:
// then the old node is the stray one.
func (t *Transport) failIfNewcomer(h *peerv1.Hello, err error) {
	boot := h.GetBoot()
	time.AfterFunc(connectGrace, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.boot > boot && !t.hasReachedNode.Load() {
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

// ErrNoUsage is never returned.
//
// Deprecated: every release that can be a member can read and set usage.
var ErrNoUsage = errors.New("release 0.2.0 can't read or set usage: upgrade all nodes first")

// ErrNoWouldDeny is never returned.
//
// Deprecated: every release that can be a member counts would-be denials.
var ErrNoWouldDeny = errors.New("it runs 0.2.0, which doesn't count them: upgrade the node")

// WithoutMeters returns no names.
//
// Deprecated: every release that can be a member counts meters.
func (t *Transport) WithoutMeters() (names []string) { return nil }

// WithoutCalendarWindows returns no names.
//
// Deprecated: every release that can be a member supports calendar windows.
func (t *Transport) WithoutCalendarWindows() (names []string) { return nil }
