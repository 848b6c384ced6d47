package ownership

// handleSnapshot replaces this node's copy by the state that holder p sent, and queues an acknowledgement. A holder or candidate
// ignores it, as does a copy that is fresher or knows a later generation. If the store refuses s, the copy stays as it was.
func (m *core) handleSnapshot(pt *partition, p *peer, s *Snapshot) {
	outdated := pt.hasCopy && (pt.position.Compare(s.Position) > 0 || pt.latestGen.After(s.Position.Gen))
	if pt.holding != nil || pt.round != nil || outdated || m.resists(pt, s.Position.Gen) {
		return
	}
	state, err := m.decode(p, s)
	if err != nil {
		m.reportRejected(pt, p.name, err)
		return
	}
	if !m.hooks.allowsSnapshot(pt, s, state) {
		state.Release()
		return
	}
	m.hooks.replacingState(pt)
	began := m.Store.Replace(pt.id, state, m.now)
	m.becomeCopy(pt, s.Position, m.now)
	m.hooks.stateReplaced(pt, p, s, began)
	m.learnGeneration(pt, s.Position.Gen)
	p.acks.add(pt.id)
}

// handleDelta applies those of a holder's changes that this node's copy lacks. If some before them are missing, or there is no
// copy of the holder's generation, it applies none and reports a gap. It does the same, and gives the copy up, if the store
// refuses them. In all other cases it queues an acknowledgement for the sender p. A holder ignores d.
func (m *core) handleDelta(pt *partition, p *peer, d *Delta) {
	if pt.holding != nil {
		return
	}
	if g := (Generation{d.Number, p.name, p.boot}); !pt.hasCopy || pt.position.Gen != g || d.Changes.First > pt.position.Seq+1 {
		m.reportGap(pt, p)
		return
	}
	if next := pt.position.Seq + 1; d.Changes.Last >= next {
		if err := m.Store.ApplyFrom(pt.id, d.Changes.Bytes, d.Changes.First, next, p.clockOffset.upperBound(), m.now); err != nil {
			m.reportRejected(pt, p.name, err)
			pt.hasCopy = false // the state stays in the store until a snapshot replaces it
			m.reportGap(pt, p)
			return
		}
		if pt.position.Seq = d.Changes.Last; d.decidedBySender() {
			pt.lastDecided = m.now
		}
		m.hooks.changesApplied(pt, p, d)
	}
	p.acks.add(pt.id)
}

// reportGap tells the holder p how far this node's copy has come, and that the changes after that are missing.
func (m *core) reportGap(pt *partition, p *peer) {
	a := Ack{Partition: pt.id, Gap: true}
	if pt.hasCopy {
		a.Position = pt.position
	}
	m.send(p.name, a)
}

// reportRejected tells Config.OnRejected that the store refused what the named node sent.
func (m *core) reportRejected(pt *partition, from string, err error) {
	if m.OnRejected != nil {
		m.OnRejected(pt.id, from, err)
	}
}

// handleCopyRemoval deletes this node's copy, if it has one, and confirms that to the holder p. A holder or candidate
// ignores the request, and so does a copy of a later generation.
func (m *core) handleCopyRemoval(pt *partition, p *peer, r *CopyRemoval) {
	g := Generation{r.Number, p.name, p.boot}
	if pt.holding != nil || pt.round != nil || pt.hasCopy && pt.position.Gen.After(g) || m.resists(pt, g) {
		return
	}
	m.becomeNone(pt)
	m.send(p.name, RemovedCopy{pt.id, r.Number})
}
