package peer

import (
	"errors"
	"fmt"
	"slices"
	"time"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// This file has what nodes need to work with other releases. A cluster is upgraded one release at a
// time, so this release works with the previous one and rejects everything older.

const (
	// thisRelease is announced in every hello, so that later releases can recognize this one.
	thisRelease = "0.7.0"
	// previousRelease is the oldest release whose nodes can be members.
	previousRelease = "0.6.0"
)

// isTooOld reports whether the sender of a hello runs a release older than previousRelease.
func isTooOld(h *peerv1.Hello) bool {
	return slices.Compare(parseRelease(h.GetRelease()), parseRelease(previousRelease)) < 0
}

// parseRelease returns the three numbers of a release such as "0.6.0". It returns nil, which sorts
// before every release, if the text has another form.
func parseRelease(release string) []uint {
	var major, minor, patch uint
	if _, err := fmt.Sscanf(release, "%d.%d.%d", &major, &minor, &patch); err != nil {
		return nil
	}
	return []uint{major, minor, patch}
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

// ErrOtherRelease is the error for a rollback to any release but the previous one.
var ErrOtherRelease = errors.New("must be " + previousRelease + ", because a cluster can be rolled back only to the previous release")
