package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// Receive handles a frame that arrived from another node's process with the number boot. Of a frame that is older
// than PledgeDuration only the merge requests and their replies are handled, but the node counts as heard all the
// same. A frame from an earlier process, or from a node that receives nothing from this one, is ignored. Afterwards
// the caller may reuse f, but not what its MergeRequests refer to.
func (m *Machine) Receive(now limiter.Instant, from string, boot uint64, f *Frame) {
	p := m.hear(now, from, boot, f.Stamp, f.ReceivesNothing)
	if p == nil {
		return
	}
	for i := range f.PledgeReplies {
		if asked := f.PledgeReplies[i].Asked; asked > 0 && asked <= now {
			p.clockOffset.observeReply(asked, f.Stamp)
		}
	}
	if age := m.now.Sub(f.Stamp.Add(p.clockOffset.upperBound())); age <= PledgeDuration {
		m.handleFrame(p, f)
	}
	// A merge is right at any time, and a large request may take long each time that it is sent.
	each(m, p, f.MergeRequests, m.handleMergeRequest)
	each(m, p, f.MergeReplies, m.handleMergeReply)
	m.evaluateQueued()
}

// handleFrame handles all messages of a frame but those about merges. p is what hear has returned for the frame, and
// the caller must call evaluateQueued afterwards. The order matters: what ends a promise comes before requests for new
// ones.
func (m *Machine) handleFrame(p *peer, f *Frame) {
	if f.Heartbeat != nil {
		m.handleHeartbeat(p, f.Heartbeat)
	}
	each(m, p, f.CopyRemovals, m.handleCopyRemoval)
	each(m, p, f.RemovedCopies, m.handleRemovedCopy)
	each(m, p, f.Withdrawals, m.handleWithdrawal)
	each(m, p, f.Commits, m.handleHandoffCommit)
	each(m, p, f.PledgeRequests, m.handlePledgeRequest)
	each(m, p, f.PledgeReplies, m.handlePledgeReply)
	each(m, p, f.VoteRequests, m.handleVoteRequest)
	each(m, p, f.VoteReplies, m.handleVoteReply)
}

// ReceiveReplication handles a replication batch that arrived from another node's process with the number boot. A
// batch from an earlier process, or from a node that receives nothing from this one, is ignored. The age of a batch
// does not matter. Afterwards the caller may reuse b, but the Store may keep a Decoded that was in it.
func (m *Machine) ReceiveReplication(now limiter.Instant, from string, boot uint64, b *ReplicationBatch) {
	known := m.peers[from]
	p := m.hear(now, from, boot, b.Stamp, known != nil && known.receivesNothing)
	if p == nil {
		return
	}
	each(m, p, b.Snapshots, m.handleSnapshot)
	m.handleDeltas(p, b.Deltas)
	each(m, p, b.Acks, m.handleAck)
	if !b.DelayAcks {
		m.sendAcksNow(p)
	}
	m.evaluateQueued()
}

// ClockOffsetOf returns what to add to another node's instants to make them ours, for a driver that decodes a
// snapshot before it passes the batch to ReceiveReplication. now is when the batch arrived, and stamp is its
// Stamp. The result is never below the true difference of the clocks. The machine does not change.
func (m *Machine) ClockOffsetOf(now limiter.Instant, from string, boot uint64, stamp limiter.Instant) time.Duration {
	var o ClockOffset
	if p := m.peers[from]; p != nil && p.boot == boot {
		o = p.clockOffset
	}
	o.Observe(stamp, now)
	return o.upperBound()
}

// hear records that a message arrived from a node's process with the number boot, and returns that node's peer. The
// caller handles the message, and then calls evaluateQueued. hear returns nil if the message must be ignored: it
// came from this node itself or from an earlier process, or the sender receives nothing from this node.
func (m *Machine) hear(now limiter.Instant, from string, boot uint64, stamp limiter.Instant, receivesNothing bool) *peer {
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
	p.ended = false
	p.lastHeard, p.lastStamp = now, stamp
	p.clockOffset.Observe(stamp, now)
	return p
}

// each calls handle for each message about a partition that exists. A node with a different configuration may
// name others.
func each[M any, P interface {
	*M
	partition() limiter.PartitionID
}](m *Machine, p *peer, messages []M, handle func(*peer, P)) {
	for i := range messages {
		if msg := P(&messages[i]); int(msg.partition()) < len(m.parts) {
			handle(p, msg)
		}
	}
}

func (r *PledgeRequest) partition() limiter.PartitionID { return r.Partition }
func (r *PledgeReply) partition() limiter.PartitionID   { return r.Partition }
func (r *VoteRequest) partition() limiter.PartitionID   { return r.Partition }
func (r *VoteReply) partition() limiter.PartitionID     { return r.Partition }
func (w *Withdrawal) partition() limiter.PartitionID    { return w.Partition }
func (c *HandoffCommit) partition() limiter.PartitionID { return c.Partition }
func (r *CopyRemoval) partition() limiter.PartitionID   { return r.Partition }
func (r *RemovedCopy) partition() limiter.PartitionID   { return r.Partition }
func (r *MergeRequest) partition() limiter.PartitionID  { return r.Partition }
func (r *MergeReply) partition() limiter.PartitionID    { return r.Partition }
func (s *Snapshot) partition() limiter.PartitionID      { return s.Partition }
func (d *Delta) partition() limiter.PartitionID         { return d.Partition }
func (a *Ack) partition() limiter.PartitionID           { return a.Partition }
