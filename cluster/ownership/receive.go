package ownership

import "github.com/overten/sluice/limiter"

// Receive handles a frame from another node's process with the number boot. Pledges, votes and heartbeats that are older
// than PledgeDuration are ignored. Afterwards the caller may reuse f, but not the states and changes that it refers to.
func (m *core) Receive(now limiter.Instant, from string, boot uint64, f *Frame) {
	p := m.hear(now, from, boot, f.Stamp, f.ReceivesNothing)
	if p == nil {
		return
	}
	p.clockOffset.observeReplies(f, now)
	if age := m.now.Sub(f.Stamp.Add(p.clockOffset.upperBound())); age <= PledgeDuration {
		// The order matters: what ends a promise comes before requests for new ones.
		if f.Heartbeat != nil {
			m.handleHeartbeat(p, f.Heartbeat)
		}
		each(m, p, f.CopyRemovals, m.handleCopyRemoval)
		each(m, p, f.RemovedCopies, m.handleRemovedCopy)
		each(m, p, f.Withdrawals, m.handleWithdrawal)
		each(m, p, f.Commits, m.handleHandoffCommit)
		eachNew(m, p, f.PledgeRequests, m.repeatPledgeRequest, m.handlePledgeRequest)
		eachNew(m, p, f.PledgeReplies, m.repeatPledgeReply, m.handlePledgeReply)
		each(m, p, f.VoteRequests, m.handleVoteRequest)
		each(m, p, f.VoteReplies, m.handleVoteReply)
	}
	m.hooks.receiving(p, f)
	m.evaluateQueued()
}

// ReceiveReplication handles a replication batch of any age from another node's process with the number boot. Afterwards
// the caller may reuse b, but the Store may keep a Decoded that was in it.
func (m *core) ReceiveReplication(now limiter.Instant, from string, boot uint64, b *ReplicationBatch) {
	known := m.peers[from]
	p := m.hear(now, from, boot, b.Stamp, known != nil && known.receivesNothing)
	if p == nil {
		return
	}
	each(m, p, b.Snapshots, m.handleSnapshot)
	each(m, p, b.Deltas, m.handleDelta)
	each(m, p, b.Acks, m.handleAck)
	if !b.DelayAcks {
		m.sendAcksNow(p)
	}
	m.evaluateQueued()
}

// hear begins an event, and records a message that process boot of node from sent at stamp, by its clock. It returns the sender,
// or nil if the event is over: the message is this node's own or an earlier process's, or the sender says receivesNothing.
func (m *core) hear(now limiter.Instant, from string, boot uint64, stamp limiter.Instant, receivesNothing bool) *peer {
	m.advanceClock(now)
	if from == m.Name {
		return nil
	}
	p := m.ensurePeer(from, boot)
	if boot < p.boot {
		return nil
	}
	receivesNothing = receivesNothing && m.view != nil // before its first view this node sends nothing
	if m.receivesNothingFrom(p) || receivesNothing && !p.receivesNothing {
		m.heartbeatDue = true // it should learn at once that it is heard, and what this node holds
	}
	if p.lastArrival, p.receivesNothing = now, receivesNothing; receivesNothing {
		m.evaluateQueued()
		return nil
	}
	if p.ended || !m.heardRecently(p) {
		m.disturbAll() // it may have a copy that was dropped
	}
	p.ended, p.lastHeard, p.lastStamp = false, now, stamp
	p.clockOffset.Observe(stamp, now)
	return p
}
