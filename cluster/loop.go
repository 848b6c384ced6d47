package cluster

import (
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A machineFunc is Node.do, for the parts that need nothing else of the node to read its machine.
type machineFunc func(func(m *ownership.Machine, now limiter.Instant))

// do passes one event to the machine, and then sends and publishes what the machine decided. It blocks while another event is
// handled, so f must be quick. Before the node has joined there is no machine, and do does nothing. do locks n.mu and calls f
// with it, so the caller must not hold n.mu, and f must not call do.
func (n *Node) do(f func(m *ownership.Machine, now limiter.Instant)) {
	n.mu.Lock()
	if n.machine == nil {
		n.mu.Unlock()
		return
	}
	began := n.Clock()
	f(n.machine, began)
	results := n.flushLocked()
	n.counts.lockedSince(began, n.Clock())
	n.mu.Unlock()
	sendAnswers(results)
}

// flushLocked sends the machine's messages and publishes the routes that it changed. It returns the results for answers that
// waited for the copies: the caller passes them to sendAnswers once n.mu is free. The caller holds n.mu, and n.machine must not
// be nil.
func (n *Node) flushLocked() (results []*copyWaiter) {
	n.machine.TakeMessages(n.transport.Send)
	changed := false
	n.machine.TakeChangedRoutes(func(p limiter.PartitionID) {
		changed = n.publishLocked(p) || changed
		n.recheckLocked(p)
	})
	n.machine.TakeReplicated(n.recheckLocked)
	n.refusing.Store(n.machine.RefusesCalls())
	n.unheard.Store(n.machine.IsUnheardByAll())
	if n.machine.IsMerging() {
		n.merging.Raise()
	}
	if n.files != nil {
		n.setPaceLocked()
	}
	if changed {
		n.announceRoutes()
	}
	results, n.uncopied.resolved = n.uncopied.resolved, nil
	return results
}
