package ownership

import (
	"slices"
	"time"
)

// ackDelay is the least time between two batches of acknowledgements to a node while no call waits for them.
// It is far below maxUnacked, at which the holder would lose its permit.
const ackDelay = 20 * time.Millisecond

// handleSnapshot replaces this node's copy by the state that a holder sent, and queues an acknowledgement. It
// ignores a snapshot that is older than the copy or outranked by it, and any while this node holds the partition or
// is a candidate. A copy also stays if a later generation than that of the snapshot is known: the snapshot may have been
// outranked on its way. If the store refuses the state, the copy stays as it was and Config.OnRejected gets the error.
func (m *Machine) handleSnapshot(p *peer, s *Snapshot) {
	pt := &m.parts[s.Partition]
	if pt.holding != nil || pt.round != nil || pt.hasCopy && (pt.position.Compare(s.Position) > 0 || pt.latestGen.After(s.Position.Gen)) ||
		s.Position.Gen == pt.latestGen && m.outranksLatest(pt) {
		return
	}
	state := s.Decoded
	if state == nil {
		s.Encode()
		var err error
		if state, err = m.Store.Decode(s.State, nil, p.clockOffset.upperBound(), m.now); err != nil {
			m.reportRejected(pt, p.name, err)
			return
		}
	}
	m.saveUnmergedState(pt)
	pt.began = m.Store.Replace(pt.id, state, m.now)
	m.becomeCopy(pt, s.Position, m.now)
	pt.restored = m.instantOf(p, s.Restored)
	pt.began = max(pt.began, pt.restored)
	pt.stored = nil
	m.setPosition(pt, s.Position)
	pt.versions = append(versions(nil), s.Versions...)
	pt.closedUntil = 0
	if s.ClosedFor > 0 {
		pt.closedUntil = m.now.Add(min(s.ClosedFor, m.LongestWindow))
	}
	m.learnGeneration(pt, s.Position.Gen, pt.began)
	p.queueAck(pt.id)
}

// handleDeltas applies the changes that a holder sent to this node's copies, in their order. While it applies
// some, the processor fetches the memory that the next ones need.
func (m *Machine) handleDeltas(p *peer, deltas []Delta) {
	const group = 16
	prefetch := func(_ *peer, d *Delta) { m.Store.ExpectChanges(d.Partition, d.Changes.Bytes) }
	each(m, p, deltas[:min(group, len(deltas))], prefetch)
	for len(deltas) > 0 {
		present, rest := deltas[:min(group, len(deltas))], deltas[min(group, len(deltas)):]
		each(m, p, rest[:min(group, len(rest))], prefetch)
		each(m, p, present, m.handleDelta)
		deltas = rest
	}
}

// handleDelta applies a holder's changes to this node's copy, and queues an acknowledgement. Changes that the copy
// has are skipped. If some before them are missing, or this node has no copy of the holder's generation,
// handleDelta applies none and reports a gap, so that the holder sends what is missing. If the store refuses the
// changes, this node counts as one without a copy, and the holder sends a snapshot. While this node holds the
// partition, all are ignored.
func (m *Machine) handleDelta(p *peer, d *Delta) {
	pt := &m.parts[d.Partition]
	if pt.holding != nil {
		return
	}
	if g := (Generation{d.Number, p.name, p.boot}); !pt.hasCopy || pt.position.Gen != g || d.Changes.First > pt.position.Seq+1 {
		m.reportGap(p, pt)
		return
	}
	if d.Changes.Last > pt.position.Seq {
		if err := m.Store.ApplyFrom(pt.id, d.Changes.Bytes, d.Changes.First, pt.position.Seq+1, p.clockOffset.upperBound(), m.now); err != nil {
			m.reportRejected(pt, p.name, err)
			pt.invalidateCopy()
			m.reportGap(p, pt)
			return
		}
		pt.position.Seq = d.Changes.Last
		m.setPosition(pt, pt.position)
		if pt.versions.add(d.Merged); d.Merged == (Position{}) {
			pt.lastDecided = m.now
		}
	}
	p.queueAck(pt.id)
}

// reportRejected tells Config.OnRejected that the store refused what the named node sent.
func (m *Machine) reportRejected(pt *partition, from string, err error) {
	if m.OnRejected != nil {
		m.OnRejected(pt.id, from, err)
	}
}

// reportGap tells the holder p, with the next message, how far this node's copy has come, and that the changes
// after that are missing. Without a copy it reports the zero Position.
func (m *Machine) reportGap(p *peer, pt *partition) {
	a := Ack{Partition: pt.id, Gap: true}
	if pt.hasCopy {
		a.Position = pt.position
	}
	batch := m.outbox.batch(p.name)
	batch.Acks = append(batch.Acks, a)
}

// sendAcksNow has the next message to a peer carry all acknowledgements that wait, without the usual delay.
// It does nothing if none wait.
func (m *Machine) sendAcksNow(p *peer) {
	if len(p.pendingAcks) > 0 {
		p.ackNow = true
		m.outbox.batch(p.name)
	}
}

// addAcks moves the acknowledgements that wait for a peer into a batch to it. If some were sent less than
// ackDelay ago and no call waits, it leaves them for a later batch, so that under load one message
// acknowledges many changes. p may be nil.
func (m *Machine) addAcks(p *peer, b *ReplicationBatch) {
	if p == nil || len(p.pendingAcks) == 0 || !p.ackNow && m.now.Sub(p.lastAck) < ackDelay {
		return
	}
	p.ackNow, p.lastAck = false, m.now
	b.Acks = slices.Grow(b.Acks, len(p.pendingAcks))
	for _, id := range p.pendingAcks {
		if pt := &m.parts[id]; pt.hasCopy {
			b.Acks = append(b.Acks, Ack{Partition: id, Position: pt.position})
		}
	}
	p.clearAcks()
}

// handleCopyRemoval handles the request of p, a holder, to delete this node's copy: handleCopyRemoval deletes the
// copy, if there is one, and confirms the deletion to p. The request is ignored if the copy is of a later
// generation than the request or outranks p's state, and while this node holds the partition or is a candidate.
func (m *Machine) handleCopyRemoval(p *peer, r *CopyRemoval) {
	pt := &m.parts[r.Partition]
	g := Generation{r.Number, p.name, p.boot}
	if pt.holding != nil || pt.round != nil || pt.hasCopy && pt.position.Gen.After(g) || g == pt.latestGen && m.outranksLatest(pt) {
		return
	}
	m.becomeNone(pt)
	f := m.outbox.frame(p.name)
	f.RemovedCopies = append(f.RemovedCopies, RemovedCopy{pt.id, r.Number})
}
