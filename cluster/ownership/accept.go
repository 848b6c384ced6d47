package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// An acceptor is a Store whose doubts an operator can accept, as limiter.Table is.
type acceptor interface {
	Accept(p limiter.PartitionID, now limiter.Instant)
	IsLossAccepted(p limiter.PartitionID) bool
	IsHalved(p limiter.PartitionID, longest time.Duration, now limiter.Instant) bool
}

// AcceptCounts accepts the counts of the partitions that this node holds as they are. Their answers are
// exact again until the next loss, and what Config.Lost has imposed on them ends. limiter/accept.go has
// the rules. Every member must be told.
//
// It returns the accepted partitions. It leaves out those that are being handed over, which take no
// changes, and those that wait for a disk, whose counts are not final.
func (m *Machine) AcceptCounts(now limiter.Instant) (accepted []limiter.PartitionID) {
	m.advanceClock(now)
	store, ok := m.Store.(acceptor)
	if !ok || m.disk.stopped {
		return nil
	}
	for i := range m.parts {
		pt := &m.parts[i]
		m.disk.parts[i].missed, m.losses.lostAt[i] = 0, 0 // also where this node was the holder earlier
		if pt.role() != roleHolder || len(m.awaited(pt)) > 0 {
			continue
		}
		store.Accept(pt.id, m.now)
		m.logChanges(pt)
		m.sendToCopies(pt)
		m.reopenIfAccepted(pt)
		m.updatePermit(pt)
		accepted = append(accepted, pt.id)
	}
	m.evaluateQueued()
	return accepted
}

// RestrictedPartitions returns how many of the partitions that this node holds have halved limits, or
// are closed, after a loss. It doesn't matter which node or process has suffered that loss.
func (m *Machine) RestrictedPartitions() (halved, closed int) {
	store, ok := m.Store.(acceptor)
	for i := range m.parts {
		switch pt := &m.parts[i]; {
		case pt.holding == nil:
		case m.isClosed(pt):
			closed++
		case ok && store.IsHalved(pt.id, m.LongestWindow, m.now):
			halved++
		}
	}
	return halved, closed
}

// reopenIfAccepted ends the effect of LostClosed on pt if its loss is accepted. A copy learns of the
// acceptance only through its state, so it calls this when it becomes the holder.
func (m *Machine) reopenIfAccepted(pt *partition) {
	if store, ok := m.Store.(acceptor); ok && m.isClosed(pt) && store.IsLossAccepted(pt.id) {
		m.losses.closedUntil[pt.id] = 0
	}
}
