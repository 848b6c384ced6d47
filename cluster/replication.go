package cluster

import (
	"context"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A change must reach the streams to the copies within maxBehind: while the oldest change of a partition is older, the table
// decides nothing for it (see catchUp). Changes are sent copyAfter the first one, so that many share a message. Without any other node
// only the disk waits for them, if anything does, and to take them seldom costs less. Batches of a merge are mergePause apart.
const (
	maxBehind      = 10 * time.Millisecond
	copyAfter      = 6 * time.Millisecond
	copyAfterAlone = 100 * time.Millisecond
	mergePause     = time.Millisecond
	maxGroupPause  = 2 * time.Millisecond // see replicateAndPause
)

// setPaceLocked lets changes wait for copyAfterAlone, without the table's limit maxBehind, while this node is alone. When it no
// longer is, it restores the limit and has the changes sent at once. The caller holds n.mu, and n.machine must not be nil.
func (n *Node) setPaceLocked() {
	alone := n.machine.Alone()
	if n.takesSeldom.Swap(alone) == alone {
		return
	}
	if alone {
		n.table.SetMaxBehind(0)
		return
	}
	n.table.SetMaxBehind(maxBehind)
	n.urgent.Raise() // some changes may have waited for longer
}

// replicate sends changes to the copies until ctx ends: copyAfter the first change, or at once if an answer waits for the copies.
// It blocks: Start runs it in one goroutine.
func (n *Node) replicate(ctx context.Context) {
	pause := time.NewTimer(maxGroupPause)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.urgent:
			n.replicateAndPause(pause)
			continue
		case <-n.changed:
		}
		delay := copyAfter
		if n.takesSeldom.Load() {
			delay = copyAfterAlone
		}
		select {
		case <-ctx.Done():
			return
		case <-n.urgent:
		case <-time.After(delay):
		}
		n.replicateAndPause(pause)
	}
}

// replicateAndPause sends all changes to the copies. If several answers then wait for them, more are
// about to come. So it pauses until the copies have responded, and those answers share the next round
// trip, as in a database's group commit. A lone answer starts no pause.
func (n *Node) replicateAndPause(timer *time.Timer) {
	var crowded bool
	n.do(func(m *ownership.Machine, now limiter.Instant) {
		n.replicateLocked(m, now)
		crowded = len(n.uncopied.waiting) > 1
		n.uncopied.allCopied.Clear()
	})
	if !crowded {
		return
	}
	timer.Reset(maxGroupPause)
	select {
	case <-n.uncopied.allCopied:
		timer.Stop()
	case <-timer.C:
	}
}

// merge goes on with merges until ctx ends. It alone does so between ticks, so that other events get n.mu for mergePause after each
// batch, however many calls wait.
func (n *Node) merge(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.merging:
			time.Sleep(mergePause)
			n.do((*ownership.Machine).ContinueMerges)
		}
	}
}

// catchUp sends all changes to the copies if this node has a permit for p, and reports whether it has. A call that the table has
// refused calls it, and asks the table again, by a new reading of the clock: it waits for n.mu. Without it the call would wait
// for replicate, which a busy processor may delay for longer than maxBehind.
func (n *Node) catchUp(p limiter.PartitionID) bool {
	if until, _ := n.table.PermitOf(p); until <= n.Clock() {
		return false
	}
	n.do(n.replicateLocked)
	return true
}

// replicateLocked puts all changes into messages to the copies, and finds out for which change each new waiter waits. Pass it to
// Node.do, which holds n.mu and sends the messages and answers.
func (n *Node) replicateLocked(m *ownership.Machine, now limiter.Instant) {
	waiters := n.uncopied.takeFresh()
	m.Replicate(now)
	for _, w := range waiters {
		n.registerLocked(w, now)
	}
}
